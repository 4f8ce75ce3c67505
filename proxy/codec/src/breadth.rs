//! Distinguishes a lookup from a search that lists entries and so may return a large result.

use crate::element::{self, Element};

const AND: u8 = 0xA0;
const OR: u8 = 0xA1;
const EQUALITY: u8 = 0xA3;
const SCOPE_BASE: &[u8] = &[0];
/// Attributes whose values many entries have in common.
const CLASSIFYING: [&[u8]; 4] = [b"objectClass", b"objectCategory", b"memberOf", b"sAMAccountType"];

/// Returns whether an encoded SearchRequest reads one entry, or asks for those with a certain value. It must be
/// [well formed](crate::well_formed::is_search), which limits the depth of its filter.
pub fn is_lookup(mut operation: &[u8]) -> bool {
    let Ok(search) = element::take(&mut operation) else { return false };
    let mut fields = element::each(search.body);
    fields.nth(1).is_some_and(|scope| scope.body == SCOPE_BASE) || fields.nth(4).is_some_and(is_narrow)
}

/// Returns whether an encoded SearchRequest reads the rootDSE and nothing else.
pub fn is_root_dse(mut operation: &[u8]) -> bool {
    let Ok(search) = element::take(&mut operation) else { return false };
    let mut fields = element::each(search.body);
    fields.next().is_some_and(|base| base.body.is_empty())
        && fields.next().is_some_and(|scope| scope.body == SCOPE_BASE)
}

fn is_narrow(filter: Element<'_>) -> bool {
    let mut parts = element::each(filter.body);
    match filter.tag {
        AND => parts.any(is_narrow),
        OR => parts.all(is_narrow),
        EQUALITY => {
            parts.next().is_some_and(|name| !CLASSIFYING.iter().any(|known| known.eq_ignore_ascii_case(name.body)))
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn encoded(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
        let (mut out, body) = (Vec::new(), parts.concat());
        element::put_header(&mut out, tag, body.len());
        [out, body].concat()
    }

    fn equals(name: &str) -> Vec<u8> {
        encoded(EQUALITY, &[&encoded(4, &[name.as_bytes()]), &encoded(4, &[b"x"])])
    }

    fn looks_up(scope: u8, filter: &[u8]) -> bool {
        is_lookup(&encoded(0x63, &[&[4, 0, 10, 1, scope, 10, 1, 0, 2, 1, 0, 2, 1, 0, 1, 1, 0], filter, &[0x30, 0]]))
    }

    #[test]
    fn a_search_is_a_lookup_only_if_its_filter_requires_a_specific_value() {
        let (uid, class, present) = (equals("uid"), equals("OBJECTCLASS"), encoded(0x87, &[b"uid"]));
        assert!(looks_up(0, &present) && looks_up(2, &uid));
        assert!(looks_up(2, &encoded(AND, &[&class, &encoded(OR, &[&uid, &equals("mail")])])));
        for listing in [&class, &present, &encoded(OR, &[&uid, &class]), &encoded(0xA2, &[&uid])] {
            assert!(!looks_up(1, listing) && !looks_up(2, listing), "{listing:?}");
        }
    }
}
