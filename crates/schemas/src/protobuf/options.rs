//! Removes the options from a Protobuf file, and notes those that affect its values.
//!
//! A registry accepts options that no import defines, and the compiler does not.

use std::collections::{HashMap, HashSet};

use prost_reflect::prost_types::field_descriptor_proto::Type;
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto,
    UninterpretedOption,
};
use prost_reflect::{FieldDescriptor, Kind};
use serde_json::Value;

use super::editions::tokens;
use crate::logical::{DECIMAL, Logical};

/// What the options say about a field.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Note {
    pub(super) logical: Option<Logical>,
    /// An absent value is the type's default.
    pub(super) is_implicit: bool,
    /// A message is encoded as a group.
    is_delimited: bool,
}

#[derive(Debug, Default)]
pub(super) struct Notes {
    /// By the full names of the fields.
    fields: HashMap<String, Note>,
    /// The messages of Connect's converter, which numbers fields by their positions.
    generated: HashSet<String>,
}

impl Notes {
    pub(super) fn take(&mut self, file: &mut FileDescriptorProto) {
        let outer =
            Note::default().with(&file.options.take().unwrap_or_default().uninterpreted_option);
        let package = file.package().to_owned();
        file.service = Vec::new();
        file.source_code_info = None;
        clear(&mut file.enum_type, &mut file.extension);
        for message in &mut file.message_type {
            self.take_of_message(message, &package, outer);
        }
    }

    pub(super) fn of(&self, field: &FieldDescriptor) -> Note {
        let mut note = self
            .fields
            .get(field.full_name())
            .copied()
            .unwrap_or_default();
        note.is_implicit &= field.containing_oneof().is_none();
        if let Kind::Message(message) = field.kind() {
            let has = |number, name| {
                message
                    .get_field(number)
                    .is_some_and(|field| field.name() == name)
            };
            note.is_implicit = false;
            // The converter nests Debezium's type in the record's own.
            if message.name() == "VariableScaleDecimal"
                && message.fields().len() == 2
                && has(1, "scale")
                && has(2, "value")
            {
                note.logical = Some(Logical::VariableDecimal);
            }
        }
        note.logical = note.logical.filter(|_| !field.is_map());
        note
    }

    /// A field keeps its number when it gets another name.
    pub(super) fn aliases(&self, field: &FieldDescriptor) -> Vec<String> {
        let message = field.parent_message().full_name();
        Vec::from_iter(
            (!self.generated.contains(message)).then(|| format!("{message}#{}", field.number())),
        )
    }

    pub(super) fn has_groups(&self) -> bool {
        self.fields.values().any(|note| note.is_delimited)
    }

    /// Turns the delimited fields into groups. Their types must be resolved.
    pub(super) fn mark_groups(&self, messages: &mut [DescriptorProto], scope: &str) {
        let is_entry = |message: &DescriptorProto| {
            message
                .options
                .as_ref()
                .is_some_and(|options| options.map_entry())
        };
        for message in messages.iter_mut().filter(|message| !is_entry(message)) {
            let scope = full_name(scope, message.name());
            let maps = Vec::from_iter(
                message
                    .nested_type
                    .iter()
                    .filter(|nested| is_entry(nested))
                    .map(|entry| Some(format!(".{scope}.{}", entry.name()))),
            );
            for field in &mut message.field {
                let is_delimited = self
                    .fields
                    .get(&full_name(&scope, field.name()))
                    .is_some_and(|note| note.is_delimited);
                if is_delimited
                    && field.r#type() == Type::Message
                    && !maps.contains(&field.type_name)
                {
                    field.set_type(Type::Group);
                }
            }
            self.mark_groups(&mut message.nested_type, &scope);
        }
    }

    fn take_of_message(&mut self, message: &mut DescriptorProto, scope: &str, outer: Note) {
        let scope = full_name(scope, message.name());
        if let Some(options) = &mut message.options {
            options
                .uninterpreted_option
                .retain(|option| name_of(option) == "map_entry");
        }
        message
            .oneof_decl
            .iter_mut()
            .for_each(|oneof| oneof.options = None);
        message
            .extension_range
            .iter_mut()
            .for_each(|range| range.options = None);
        clear(&mut message.enum_type, &mut message.extension);
        for field in &mut message.field {
            let options = field
                .options
                .take()
                .unwrap_or_default()
                .uninterpreted_option;
            let parameters = parameters(&options);
            let name = match field.type_name().trim_start_matches('.') {
                "confluent.type.Decimal" => Some(DECIMAL),
                "google.protobuf.Timestamp" | "google.type.Date" | "google.type.TimeOfDay" => None,
                _ => parameters["connect.name"].as_str(),
            };
            let logical = name.and_then(|name| Logical::of(name, &parameters));
            self.fields.insert(
                full_name(&scope, field.name()),
                Note {
                    logical,
                    ..outer.with(&options)
                },
            );
            if parameters["connect.type"].is_string()
                || scope.ends_with("Envelope.Value")
                || scope.contains("ConnectDefault")
            {
                self.generated.insert(scope.clone());
            }
        }
        for inner in &mut message.nested_type {
            self.take_of_message(inner, &scope, outer);
        }
    }
}

impl Note {
    fn with(mut self, options: &[UninterpretedOption]) -> Self {
        for option in options
            .iter()
            .filter(|option| name_of(option) == "features")
        {
            for word in tokens(option.aggregate_value())
                .into_iter()
                .chain([option.identifier_value()])
            {
                match word {
                    "IMPLICIT" | "EXPLICIT" | "LEGACY_REQUIRED" => {
                        self.is_implicit = word == "IMPLICIT"
                    }
                    "DELIMITED" | "LENGTH_PREFIXED" => self.is_delimited = word == "DELIMITED",
                    _ => {}
                }
            }
        }
        self
    }
}

/// Returns the `params` of `confluent.field_meta` as an object.
fn parameters(options: &[UninterpretedOption]) -> Value {
    let mut all = serde_json::Map::new();
    for option in options
        .iter()
        .filter(|option| name_of(option).ends_with("confluent.field_meta"))
    {
        for entry in tokens(option.aggregate_value()).split(|token| *token == "}") {
            let get = |name| {
                Some(
                    entry.windows(3).find(|window| window[..2] == [name, ":"])?[2]
                        .trim_matches(['"', '\'']),
                )
            };
            all.extend(get("key").map(|key| (key.to_owned(), get("value").into())));
        }
    }
    all.into()
}

fn clear(enums: &mut [EnumDescriptorProto], extensions: &mut [FieldDescriptorProto]) {
    extensions
        .iter_mut()
        .for_each(|extension| extension.options = None);
    for each in enums {
        each.value.iter_mut().for_each(|value| value.options = None);
        if let Some(options) = &mut each.options {
            options
                .uninterpreted_option
                .retain(|option| name_of(option) == "allow_alias");
        }
    }
}

fn name_of(option: &UninterpretedOption) -> &str {
    option.name.first().map_or("", |part| &part.name_part)
}

fn full_name(scope: &str, name: &str) -> String {
    format!("{scope}.{name}").trim_start_matches('.').to_owned()
}
