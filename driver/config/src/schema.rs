//! Builds the JSON Schema of the config file from the parser's tables of keys.
//!
//! It uses draft 7, which every TOML editor reads. It requires no key, because an overlay or a
//! template may supply any of them.

use driver_sections::ProviderRegistry;
use driver_syntax::keys::{self, TableSchema, Type};
use serde_json::{Map, Value, json};

/// Returns the schema of a config file or an overlay that uses the provider kinds of `registry`.
pub fn json_schema(registry: &ProviderRegistry) -> Value {
    let mut builder = Builder { registry, definitions: Map::new() };
    let mut schema = builder.object(&[&keys::ROOT]);
    schema["$schema"] = "http://json-schema.org/draft-07/schema#".into();
    schema["$comment"] = concat!(
        "Printed by `levelhead file schema` of version ",
        env!("CARGO_PKG_VERSION"),
        ". Run it again after an upgrade."
    )
    .into();
    schema["title"] = "Levelhead cluster file".into();
    schema["description"] = "Declares one run. Defaults are those of file version 2.".into();
    schema["definitions"] = builder.definitions.into();
    schema
}

struct Builder<'a> {
    registry: &'a ProviderRegistry,
    definitions: Map<String, Value>,
}

impl Builder<'_> {
    /// A table with exactly the keys of `tables`. For a key that several have, the last one wins.
    fn object(&mut self, tables: &[&TableSchema]) -> Value {
        let mut properties = Map::new();
        for key in tables.iter().flat_map(|table| table.keys) {
            let mut property = self.value(&key.value);
            property["description"] = key.description.trim().into();
            properties.insert(key.name.to_owned(), property);
        }
        json!({"type": "object", "properties": properties, "additionalProperties": false})
    }

    fn value(&mut self, value: &Type) -> Value {
        let scalar = || json!({"type": ["string", "number", "boolean"]});
        match value {
            Type::Text => json!({"type": "string"}),
            Type::Flag => self.define("flag", or_variable([json!({"type": "boolean"})])),
            Type::Number => self.define("number", or_variable([json!({"type": "number"})])),
            Type::Whole(least, most) => or_variable([integer(*least, *most)]),
            Type::Duration => {
                let seconds = json!({"type": "number", "minimum": 0});
                self.define("duration", or_variable([matching(r"^\s*[0-9.+Pp]"), seconds]))
            }
            Type::Period => {
                let with_unit = matching(r"^\s*(0|[0-9.+Pp].*[a-zA-Z])\s*$");
                self.define("period", or_variable([with_unit, integer(0, 0)]))
            }
            Type::Size => {
                let with_unit = matching(r"^\s*[0-9.]+\s*([kmgtKMGT][iI]?[bB]?|[bB])\s*$");
                self.define("size", or_variable([with_unit]))
            }
            Type::Command => {
                self.define("command", any_of([json!({"type": "string"}), array(&scalar())]))
            }
            Type::Scalars => self.define("scalars", map(&any_of([scalar(), reference("scalars")]))),
            Type::Words(words) => one_word(words),
            Type::List(item) => array(&self.value(item)),
            Type::Several(item) => {
                let item = self.value(item);
                any_of([array(&item), item])
            }
            Type::Map(member) => map(&self.value(member)),
            Type::Table(table) => {
                let object = self.object(&[table]);
                self.define(&table.id.to_ascii_lowercase(), object)
            }
            Type::Either(choices) => any_of(choices.iter().map(|choice| self.value(choice))),
            Type::Provider => any_of(self.registry.kinds().map(|kind| self.provider(kind))),
            Type::Anything => json!({}),
        }
    }

    /// A kind that an embedding program has added may have any option.
    fn provider(&mut self, kind: &str) -> Value {
        let options = keys::KINDS.iter().find(|(name, _)| *name == kind).map(|(_, tables)| *tables);
        let tables = [&[&keys::PROVIDER, &keys::LABELLED], options.unwrap_or_default()].concat();
        let mut schema = self.object(&tables);
        schema["additionalProperties"] = options.is_none().into();
        let (property, mut word) = (&mut schema["properties"]["kind"], one_word(&[kind]));
        word["description"] = property["description"].take();
        *property = word;
        self.define(&format!("{kind}_provider"), schema)
    }

    fn define(&mut self, name: &str, schema: Value) -> Value {
        self.definitions.insert(name.to_owned(), schema);
        reference(name)
    }
}

fn reference(name: &str) -> Value {
    json!({"$ref": format!("#/definitions/{name}")})
}

fn any_of(choices: impl IntoIterator<Item = Value>) -> Value {
    json!({"anyOf": Value::from_iter(choices)})
}

fn or_variable(choices: impl IntoIterator<Item = Value>) -> Value {
    any_of(choices.into_iter().chain([matching(r"\$\{")]))
}

fn one_word(words: &[&str]) -> Value {
    or_variable([json!({"type": "string", "enum": words})])
}

fn matching(pattern: &str) -> Value {
    json!({"type": "string", "pattern": pattern})
}

fn integer(least: u32, most: u32) -> Value {
    json!({"type": "integer", "minimum": least, "maximum": most})
}

fn array(item: &Value) -> Value {
    json!({"type": "array", "items": item})
}

fn map(member: &Value) -> Value {
    json!({"type": "object", "additionalProperties": member})
}
