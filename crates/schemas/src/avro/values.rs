//! Builds a [`Datum`] while `apache-avro` reads a record.
//!
//! The library's own `Value` would copy the name of every field, and has no limit per record.

use std::cell::Cell;
use std::fmt;
use std::sync::Arc;

use apache_avro::reader::datum::GenericDatumReader;
use serde::de::{DeserializeSeed, EnumAccess, Error, MapAccess, SeqAccess, VariantAccess, Visitor};
use serde::{Deserialize, Deserializer};
use strandline_records::read_varlong;
use strandline_types::Scalar;
use uuid::Uuid;

use super::nodes::{NANOS, Node, Nodes};
use crate::datum::{Datum, Undecodable};
use crate::limits::{Budget, DATUM_BYTES, deeper};

thread_local! {
    /// The library takes no seed, so `read` passes the nodes to `Root` here.
    static NODES: Cell<Option<Arc<Nodes>>> = const { Cell::new(None) };
}

pub(super) fn read(
    reader: &GenericDatumReader<'_>,
    nodes: &Arc<Nodes>,
    bytes: &mut &[u8],
) -> Result<Datum<'static>, Undecodable> {
    NODES.set(Some(Arc::clone(nodes)));
    reader
        .read_deser::<Root>(bytes)
        .map(|it| it.0)
        .map_err(Undecodable::new)
}

struct Root(Datum<'static>);

impl<'de> Deserialize<'de> for Root {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        let nodes = NODES
            .take()
            .ok_or_else(|| Error::custom("the schema is missing"))?;
        let context = Context {
            nodes: &nodes.all,
            budget: Budget::new(),
        };
        context.seed(nodes.root, 0).deserialize(input).map(Self)
    }
}

struct Context<'a> {
    nodes: &'a [Node],
    budget: Budget,
}

impl Context<'_> {
    fn seed(&self, at: usize, depth: usize) -> Seed<'_> {
        Seed {
            context: self,
            node: &self.nodes[at],
            depth,
        }
    }

    fn spend<E: Error>(&self, bytes: usize) -> Result<(), E> {
        self.budget.spend(bytes).map_err(E::custom)
    }
}

#[derive(Clone, Copy)]
struct Seed<'a> {
    context: &'a Context<'a>,
    node: &'a Node,
    depth: usize,
}

impl<'de> DeserializeSeed<'de> for Seed<'_> {
    type Value = Datum<'static>;

    fn deserialize<D: Deserializer<'de>>(self, input: D) -> Result<Self::Value, D::Error> {
        match self.node {
            Node::Optional(inner) => input.deserialize_any(self.context.seed(*inner, self.depth)),
            Node::Union(_) => input.deserialize_enum("", &[], self),
            _ => input.deserialize_any(self),
        }
    }
}

impl<'de> Visitor<'de> for Seed<'_> {
    type Value = Datum<'static>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value of the schema's type")
    }

    fn visit_unit<E>(self) -> Result<Self::Value, E> {
        Ok(Datum::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Self::Value, E> {
        Ok(Datum::Boolean(value))
    }

    fn visit_f64<E>(self, value: f64) -> Result<Self::Value, E> {
        Ok(Datum::Double(value))
    }

    fn visit_i64<E: Error>(self, value: i64) -> Result<Self::Value, E> {
        let nanos = |per_second: i64| (value.rem_euclid(per_second) * (NANOS / per_second)) as u32;
        match *self.node {
            Node::Plain(Scalar::Date) => value.try_into().map(Datum::Date).map_err(E::custom),
            Node::Time { per_second } => {
                Datum::time(value.div_euclid(per_second), nanos(per_second)).map_err(E::custom)
            }
            Node::Timestamp { per_second, is_utc } => Ok(Datum::Timestamp {
                seconds: value.div_euclid(per_second),
                nanos: nanos(per_second),
                is_utc,
            }),
            _ => Ok(Datum::Long(value)),
        }
    }

    /// The library passes the position of a union's branch this way.
    fn visit_u32<E>(self, index: u32) -> Result<Self::Value, E> {
        Ok(Datum::Long(index.into()))
    }

    fn visit_str<E: Error>(self, value: &str) -> Result<Self::Value, E> {
        self.visit_string(value.to_owned())
    }

    fn visit_string<E: Error>(self, value: String) -> Result<Self::Value, E> {
        self.context.spend(value.len()).map(|()| Datum::Text(value))
    }

    fn visit_byte_buf<E: Error>(self, value: Vec<u8>) -> Result<Self::Value, E> {
        self.context.spend(value.len())?;
        let datum = of_bytes(self.node, value).map_err(E::custom)?;
        if let Datum::Decimal(text) = &datum {
            self.context.spend(text.len())?;
        }
        Ok(datum)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut input: A) -> Result<Self::Value, A::Error> {
        let Node::List(element) = self.node else {
            return Err(Error::custom("an array is in the place of another type"));
        };
        let (seed, mut items) = (
            self.context
                .seed(*element, deeper(self.depth).map_err(Error::custom)?),
            Vec::new(),
        );
        // Elements can have no bytes, so a false count must fail before they are built.
        Budget::new()
            .spend(input.size_hint().unwrap_or(0).saturating_mul(DATUM_BYTES))
            .map_err(Error::custom)?;
        while let Some(item) = input.next_element_seed(seed)? {
            self.context.spend(DATUM_BYTES)?;
            items.push(item);
        }
        Ok(Datum::List(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut input: A) -> Result<Self::Value, A::Error> {
        let (context, depth) = (self.context, deeper(self.depth).map_err(Error::custom)?);
        match self.node {
            // The library needs no request for the keys.
            Node::Record {
                shape,
                fields,
                bytes,
            } if input.size_hint() == Some(fields.len()) => {
                context.spend(*bytes)?;
                let mut values = Vec::with_capacity(fields.len());
                for field in fields {
                    values.push(input.next_value_seed(context.seed(*field, depth))?);
                }
                Ok(Datum::Record(Arc::clone(shape), values))
            }
            Node::Map(value) => {
                let mut entries = Vec::new();
                while let Some(key) = input.next_key::<String>()? {
                    context.spend(2 * DATUM_BYTES + key.len())?;
                    entries.push((key, input.next_value_seed(context.seed(*value, depth))?));
                }
                Ok(Datum::Map(entries))
            }
            _ => Err(Error::custom("a record is in the place of another type")),
        }
    }

    fn visit_enum<A: EnumAccess<'de>>(self, input: A) -> Result<Self::Value, A::Error> {
        let (chosen, rest) = input.variant_seed(Seed {
            node: &Node::Null,
            ..self
        })?;
        let (Node::Union(branches), Datum::Long(index)) = (self.node, &chosen) else {
            return rest.unit_variant().map(|()| chosen);
        };
        let (shape, branch) = branches
            .get(*index as usize)
            .ok_or_else(|| Error::custom("a union has no such branch"))?;
        self.context.spend(DATUM_BYTES + shape[0].name.len())?;
        Ok(
            match rest.newtype_variant_seed(self.context.seed(*branch, self.depth))? {
                Datum::Null => Datum::Null,
                value => Datum::Record(Arc::clone(shape), vec![value]),
            },
        )
    }
}

fn of_bytes(node: &Node, bytes: Vec<u8>) -> Result<Datum<'static>, Undecodable> {
    match (node, bytes.as_chunks().0) {
        (Node::Decimal { scale, .. }, _) => Datum::decimal(&bytes, *scale as i64),
        (Node::BigDecimal, _) => {
            let split = || {
                let (length, used) = read_varlong(&bytes).ok()?;
                let (unscaled, rest) = bytes
                    .get(used..)?
                    .split_at_checked(length.try_into().ok()?)?;
                Some((unscaled, read_varlong(rest).ok()?.0))
            };
            let (unscaled, scale) =
                split().ok_or_else(|| Undecodable::new("a big-decimal is incomplete"))?;
            Datum::decimal(unscaled, scale)
        }
        (Node::Uuid, _) => Uuid::from_slice(&bytes)
            .map(|it| Datum::Text(it.to_string()))
            .map_err(Undecodable::new),
        (Node::Duration, &[months, days, ms]) => {
            let [months, days, ms] = [months, days, ms].map(u32::from_le_bytes);
            Ok(Datum::Text(format!(
                "P{months}M{days}DT{}.{:03}S",
                ms / 1000,
                ms % 1000
            )))
        }
        _ => Ok(Datum::Bytes(bytes)),
    }
}
