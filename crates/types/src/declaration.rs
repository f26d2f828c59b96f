//! Parses declared columns, such as `price decimal(10,2), tags list<string>`.

use crate::data_type::{DataField, DataType, MAX_COLUMNS, MAX_TYPE_DEPTH, Scalar};

const TYPES: &str = "a type (boolean, int, long, double, decimal(P,S), date, timestamp, timestamp_ntz, string, binary, json, list<T>, map<string,T> or struct<NAME T, ...>)";

/// What is wrong with a declaration, and where.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("expected {expected} at character {position}")]
pub struct InvalidDeclaration {
    expected: String,
    position: usize,
}

type Result<T> = std::result::Result<T, InvalidDeclaration>;

/// Returns the declared fields. An empty text declares none.
pub fn parse_declaration(text: &str) -> Result<Vec<DataField>> {
    let mut parser = Parser {
        text,
        rest: text.trim_start_matches('\u{feff}').trim_start(),
    };
    if parser.rest.is_empty() {
        return Ok(Vec::new());
    }
    let fields = parser.fields(0)?;
    if !parser.rest.is_empty() {
        return Err(parser.expected("a comma or the end"));
    }
    Ok(fields)
}

#[derive(Clone, Copy)]
struct Parser<'a> {
    text: &'a str,
    /// It never starts with a space.
    rest: &'a str,
}

impl<'a> Parser<'a> {
    fn fields(&mut self, depth: usize) -> Result<Vec<DataField>> {
        let mut fields = Vec::<DataField>::new();
        let mut columns = 0;
        loop {
            let start = *self;
            let name = self.name()?;
            if fields.iter().any(|field| field.name == name) {
                return Err(start.expected("a name that is not declared yet"));
            }
            self.take(':');
            let kind = self.kind(depth)?;
            columns += kind.columns();
            if columns > MAX_COLUMNS {
                return Err(start.expected(format!("the end, after {MAX_COLUMNS} columns,")));
            }
            fields.push(DataField::new(name, kind));
            if !self.take(',') || self.rest.is_empty() {
                return Ok(fields);
            }
        }
    }

    fn name(&mut self) -> Result<&'a str> {
        for quote in ['`', '"'] {
            if let Some(quoted) = self.rest.strip_prefix(quote) {
                let (name, rest) = quoted
                    .split_once(quote)
                    .ok_or_else(|| self.expected("an end of the quoted name"))?;
                self.rest = rest.trim_start();
                return Ok(name);
            }
        }
        match (*self, self.word()) {
            (start, "") => Err(start.expected("a field's name")),
            (start, _) if self.rest.starts_with('.') => Err(start
                .expected("struct<...> for a nested field, or quotes around the name with a dot")),
            (_, name) => Ok(name),
        }
    }

    fn kind(&mut self, depth: usize) -> Result<DataType> {
        let start = *self;
        let word = self.word().to_ascii_lowercase();
        Ok(DataType::Scalar(match &*word {
            "boolean" | "bool" => Scalar::Boolean,
            "int" | "integer" => Scalar::Int,
            "long" | "bigint" => Scalar::Long,
            "double" | "float" => Scalar::Double,
            "decimal" | "numeric" => self.decimal()?,
            "date" => Scalar::Date,
            "timestamp" | "timestamptz" => Scalar::Timestamp,
            "timestamp_ntz" => Scalar::TimestampNtz,
            "string" | "varchar" | "text" => Scalar::String,
            "binary" => Scalar::Binary,
            "json" => Scalar::Json,
            "list" | "array" | "map" | "struct" => return self.nested(&word, depth + 1),
            _ => return Err(start.expected(TYPES)),
        }))
    }

    fn nested(&mut self, word: &str, depth: usize) -> Result<DataType> {
        if depth > MAX_TYPE_DEPTH {
            return Err(self.expected(format!("at most {MAX_TYPE_DEPTH} levels")));
        }
        self.require('<')?;
        let kind = match word {
            "struct" => DataType::Struct(self.fields(depth)?),
            "map" => {
                let start = *self;
                if self.kind(depth)? != DataType::Scalar(Scalar::String) {
                    return Err(start.expected("string, the only type of a map's keys,"));
                }
                self.require(',')?;
                DataType::Map(self.kind(depth)?.into())
            }
            _ => DataType::List(self.kind(depth)?.into()),
        };
        self.require('>').map(|()| kind)
    }

    fn decimal(&mut self) -> Result<Scalar> {
        self.require('(')?;
        let start = *self;
        let precision = self.word().parse();
        let scale = if self.take(',') {
            self.word().parse()
        } else {
            Ok(0)
        };
        match (precision, scale) {
            (Ok(precision @ 1..=38), Ok(scale)) if scale <= precision => self
                .require(')')
                .map(|()| Scalar::Decimal(precision, scale)),
            _ => {
                Err(start
                    .expected("a precision from 1 to 38, and a scale from 0 to the precision,"))
            }
        }
    }

    fn word(&mut self) -> &'a str {
        let is_end = |c: char| {
            c.is_whitespace() || c.is_ascii() && !c.is_alphanumeric() && !"_-@$".contains(c)
        };
        let (word, rest) = self
            .rest
            .split_at(self.rest.find(is_end).unwrap_or(self.rest.len()));
        self.rest = rest.trim_start();
        word
    }

    fn take(&mut self, sign: char) -> bool {
        let rest = self.rest.strip_prefix(sign);
        self.rest = rest.unwrap_or(self.rest).trim_start();
        rest.is_some()
    }

    fn require(&mut self, sign: char) -> Result<()> {
        if self.take(sign) {
            Ok(())
        } else {
            Err(self.expected(format!("'{sign}'")))
        }
    }

    fn expected(&self, what: impl Into<String>) -> InvalidDeclaration {
        let position = self.text.chars().count() - self.rest.chars().count() + 1;
        InvalidDeclaration {
            expected: what.into(),
            position,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn declaration_accepts_the_spellings_of_sql() {
        let price = DataField::new("价格", DataType::Scalar(Scalar::Decimal(10, 2)));
        let items = DataType::List(DataType::Struct(vec![price]).into());
        let expected = [
            DataField::new("a.b", items),
            DataField::new("m", DataType::Map(DataType::JSON.into())),
        ];
        for text in [
            "`a.b` list<struct<价格 decimal(10,2)>>,m map<string,json>",
            "\u{feff} \"a.b\" ARRAY < STRUCT<价格: Decimal( 10, 2 )> >,\r\n m: MAP<VARCHAR, JSON>, ",
        ] {
            assert_eq!(parse_declaration(text).unwrap(), expected);
        }
    }

    #[test]
    fn error_names_the_place() {
        let deep = format!("a {}", "list<".repeat(10_000));
        for (text, position) in [
            ("ä lng", 3),
            ("a int, a int", 8),
            ("a decimal(39,0)", 11),
            ("a struct<>", 10),
            ("a.b int", 1),
            ("a int b int", 7),
            ("a map<int,int>", 7),
            (&deep, 87),
        ] {
            assert_eq!(
                parse_declaration(text).unwrap_err().position,
                position,
                "{text:.30}"
            );
        }
    }
}
