//! Finds the columns of a record's fields, and their leaves in a file.

use std::cell::RefCell;
use std::collections::HashMap;
use std::ops::Range;
use std::rc::Rc;
use std::sync::Arc;

use strandline_schemas::{FieldName, Shape};
use strandline_types::{DataField, DataType};

use crate::schema::{Column, Kind};

/// A column with the positions of its leaves.
#[derive(Debug)]
pub(super) struct Node<'s> {
    pub(super) column: &'s Column,
    pub(super) leaves: Range<usize>,
    pub(super) parts: Parts<'s>,
    /// The position of the first sibling with the same field.
    pub(super) slot: usize,
    /// The id of the parent, if the field has no other column.
    pub(super) alone_in: Option<i32>,
    /// Whether another column has the type that is now declared for the field. Only that one must hold its values.
    pub(super) is_superseded: bool,
}

/// The parts of a column, or the columns of a table.
#[derive(Debug)]
pub(super) struct Parts<'s> {
    /// The column's id, or 0.
    pub(super) id: i32,
    pub(super) nodes: Vec<Node<'s>>,
    slots: HashMap<&'s str, usize>,
    bindings: RefCell<Vec<Rc<Binding>>>,
}

/// Connects the fields of one record type with columns.
#[derive(Debug)]
pub(super) struct Binding {
    shape: Shape,
    /// For each column, the position of its field.
    pub(super) fields: Vec<Option<usize>>,
    /// The fields without a column.
    pub(super) unbound: Vec<usize>,
}

impl Node<'_> {
    /// Returns `false` if the column has another type.
    fn declare(&mut self, kind: &DataType) -> bool {
        match (self.column.kind, kind) {
            (Kind::Scalar(ours), DataType::Scalar(theirs)) => ours == *theirs,
            (Kind::List, DataType::List(inner)) | (Kind::Map, DataType::Map(inner)) => self
                .parts
                .nodes
                .last_mut()
                .is_some_and(|it| it.declare(inner)),
            (Kind::Struct, DataType::Struct(fields)) => {
                self.parts.declare(fields);
                true
            }
            _ => false,
        }
    }
}

impl<'s> Parts<'s> {
    pub(super) fn new(id: i32, columns: &'s [Column], mut leaf: usize) -> Self {
        let (mut nodes, mut slots) = (Vec::<Node<'s>>::new(), HashMap::new());
        for (at, column) in columns.iter().enumerate() {
            let slot = if column.role.is_field() {
                *slots.entry(&*column.field).or_insert(at)
            } else {
                at
            };
            if let Some(first) = nodes.get_mut(slot) {
                first.alone_in = None;
            }
            let (leaves, parts) = (
                leaf..leaf + column.leaves(),
                Self::new(column.id, &column.parts, leaf),
            );
            leaf = leaves.end;
            nodes.push(Node {
                column,
                leaves,
                parts,
                slot,
                is_superseded: false,
                alone_in: (slot == at).then_some(id),
            });
        }
        Self {
            id,
            nodes,
            slots,
            bindings: RefCell::default(),
        }
    }

    pub(super) fn declare(&mut self, fields: &[DataField]) {
        for field in fields {
            let mut same = Vec::from_iter(
                self.nodes
                    .iter_mut()
                    .filter(|it| it.column.role.is_field() && it.column.field == field.name),
            );
            if let Some(declared) = same.iter_mut().position(|it| it.declare(&field.kind)) {
                same.remove(declared);
                same.into_iter().for_each(|it| it.is_superseded = true);
            }
        }
    }

    /// Returns the first column of a JSON field. Producers usually keep their order, so it tries `guess` first.
    #[inline]
    pub(super) fn slot(&self, field: &str, guess: usize) -> Option<usize> {
        match self.nodes.get(guess) {
            Some(node) if node.column.field == field && node.column.role.is_field() => {
                Some(node.slot)
            }
            _ => self.slots.get(field).copied(),
        }
    }

    pub(super) fn binding(&self, shape: &Shape) -> Rc<Binding> {
        let mut bindings = self.bindings.borrow_mut();
        if let Some(known) = bindings.iter().find(|it| Arc::ptr_eq(&it.shape, shape)) {
            return Rc::clone(known);
        }
        let fields = Vec::from_iter(self.nodes.iter().map(|it| field_of(it.column, shape)));
        let unbound = (0..shape.len())
            .filter(|it| !fields.contains(&Some(*it)))
            .collect();
        let binding = Rc::new(Binding {
            shape: Arc::clone(shape),
            fields,
            unbound,
        });
        bindings.push(Rc::clone(&binding));
        binding
    }
}

/// A renamed field also fills the columns of its other names, unless another field has such a name.
fn field_of(column: &Column, shape: &[FieldName]) -> Option<usize> {
    let is_renamed = |it: &FieldName| {
        column.aliases.contains(&it.name)
            || it
                .aliases
                .iter()
                .any(|it| *it == column.field || column.aliases.contains(it))
    };
    let named = shape.iter().position(|it| it.name == column.field);
    named
        .or_else(|| shape.iter().position(is_renamed))
        .filter(|_| column.role.is_field())
}
