//! The variables of `make large-site`.

const ACCOUNTS_VARIABLE: &str = "BINDPROXY_LARGE_SITE_ACCOUNTS";
const KEEP_VARIABLE: &str = "BINDPROXY_LARGE_SITE_KEEP";

/// Returns the number of accounts in the test deployment. All other sizes are fractions of it.
pub(crate) fn accounts() -> usize {
    let text = std::env::var(ACCOUNTS_VARIABLE).unwrap_or_default();
    if text.is_empty() {
        return 100_000;
    }
    match text.parse() {
        Ok(accounts @ 1_000..=500_000) => accounts,
        _ => panic!("ACCOUNTS ({ACCOUNTS_VARIABLE}) is {text:?}; write a number from 1000 to 500000"),
    }
}

pub(crate) fn keeps_running() -> bool {
    std::env::var(KEEP_VARIABLE).is_ok_and(|value| value == "1")
}
