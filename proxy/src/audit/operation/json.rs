//! Writes a JSON object field by field.
//!
//! A derived `Serialize` would check every key and constant for characters to escape. Keys and constants make up most
//! of an event, and that check alone doubles what an event costs.

pub(super) struct Object<'a>(&'a mut Vec<u8>);

impl Object<'_> {
    /// Appends an object with the fields that `fill` writes.
    #[inline]
    pub(super) fn write(out: &mut Vec<u8>, fill: impl FnOnce(&mut Object<'_>)) {
        out.push(b'{');
        fill(&mut Object(out));
        // Every field ends with a comma, so remove the last one.
        out.pop_if(|last| *last == b',');
        out.push(b'}');
    }

    /// Writes fields that are JSON already.
    #[inline]
    pub(super) fn constant(&mut self, fields: &'static str) {
        self.0.extend_from_slice(fields.as_bytes());
        self.0.push(b',');
    }

    #[inline]
    pub(super) fn object(&mut self, key: &'static str, fill: impl FnOnce(&mut Object<'_>)) {
        self.key(key);
        Object::write(self.0, fill);
        self.0.push(b',');
    }

    #[inline]
    pub(super) fn text(&mut self, key: &'static str, text: &str) {
        self.key(key);
        self.string(text);
    }

    #[inline]
    pub(super) fn optional_text(&mut self, key: &'static str, text: Option<&str>) {
        if let Some(text) = text {
            self.text(key, text);
        }
    }

    /// Writes a number, a boolean or a list.
    #[inline]
    pub(super) fn value(&mut self, key: &'static str, value: impl serde::Serialize) {
        self.key(key);
        self.serialized(value);
    }

    #[inline]
    fn key(&mut self, key: &'static str) {
        self.0.push(b'"');
        self.0.extend_from_slice(key.as_bytes());
        self.0.extend_from_slice(b"\":");
    }

    fn string(&mut self, text: &str) {
        // The loop has no early exit, so that the compiler can check many bytes at once.
        if text.bytes().fold(false, |found, byte| found | (byte < b' ') | (byte == b'"') | (byte == b'\\')) {
            return self.serialized(text);
        }
        self.0.push(b'"');
        self.0.extend_from_slice(text.as_bytes());
        self.0.extend_from_slice(b"\",");
    }

    fn serialized(&mut self, value: impl serde::Serialize) {
        // Cannot fail: writing to a vector always succeeds, and no value is a map.
        let _ = serde_json::to_writer(&mut *self.0, &value);
        self.0.push(b',');
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::proptest;
    use serde_json::{Value, json};

    use super::*;

    proptest! {
        #[test]
        fn any_text_is_written_as_one_json_value_on_one_line(text in "[\\x00-\\x7fé\u{2028}]{0,40}") {
            let mut out = Vec::new();
            Object::write(&mut out, |object| {
                object.text("text", &text);
                object.object("empty", |_| {});
            });
            assert!(!out.contains(&b'\n'));
            assert_eq!(serde_json::from_slice::<Value>(&out).unwrap(), json!({ "text": text, "empty": {} }));
        }
    }
}
