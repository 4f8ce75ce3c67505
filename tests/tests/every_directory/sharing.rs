//! Clients of one account that share connections see what they would see without the proxy.

use std::thread;

use bindproxy_tests::crowd::{self, eager_proxy};
use bindproxy_tests::test_directory::TestDirectory;
use bindproxy_tests::{process, request};

use super::setting;
use crate::QUIRKS;

/// Adds an entry with `count` entries below it, and returns its DN.
fn add_branch(directory: &dyn TestDirectory, name: &str, count: usize) -> String {
    let suffix = QUIRKS.nobody.splitn(3, ',').last().unwrap();
    let mut admin = directory.admin();
    let mut add = |name: &str, parent: &str| {
        let dn = format!("ou={name},{parent}");
        let entry = request::add(&dn, &[("objectClass", &[b"organizationalUnit"]), ("ou", &[name.as_bytes()])]);
        assert_eq!(admin.ask(&entry).code(), 0);
        dn
    };
    let base = add(name, suffix);
    (0..count).for_each(|number| drop(add(&number.to_string(), &base)));
    base
}

/// If connections were shared through proxied authorization, directories would reject exactly two identities: the
/// administrator and anonymous.
#[test]
fn the_administrator_and_anonymous_clients_get_the_same_results_as_without_the_proxy() {
    let (directory, _) = setting();
    let dn = directory.add_user("looked-up", "right");
    let proxy = eager_proxy(&directory.endpoint(), 1);
    let (administrator, password) = QUIRKS.administrator;
    let mut administrators = crowd::sharing(&proxy, administrator, password, 3);
    let mut anonymous_clients = [(); 3].map(|()| proxy.endpoint().connect());
    let answers = |client: &mut bindproxy_tests::ldap::Connection| -> Vec<Vec<u8>> {
        client.call(&crowd::read(&dn, "cn")).iter().map(|frame| frame.after_message_id().to_vec()).collect()
    };
    for (administrator, anonymous_client) in administrators.iter_mut().zip(&mut anonymous_clients) {
        assert_eq!(crowd::search(administrator, &dn), 0);
        assert_eq!(answers(administrator), answers(&mut directory.admin()));
        assert_eq!(answers(anonymous_client), answers(&mut directory.endpoint().connect()));
    }
}

#[test]
fn twelve_concurrent_paged_searches_each_return_all_entries() {
    let (directory, _) = setting();
    let base = add_branch(directory, "paged", 303);
    let proxy = eager_proxy(&directory.endpoint(), 2);
    let (dn, password) = QUIRKS.administrator;
    let _others = crowd::sharing(&proxy, dn, password, 3);
    thread::scope(|scope| {
        for _ in 0..12 {
            scope.spawn(|| {
                let mut ldapsearch = crowd::ldapsearch(&proxy.endpoint(), dn, password, &base);
                let output = process::run(ldapsearch.args(["-E", "pr=20/noprompt", "(objectClass=*)", "1.1"]));
                let mut found: Vec<&str> = output.lines().filter(|line| line.starts_with("dn:")).collect();
                assert_eq!(found.len(), 304);
                found.sort_unstable();
                found.dedup();
                assert_eq!(found.len(), 304);
            });
        }
    });
}

#[test]
fn a_paging_cookie_works_only_for_its_own_client_and_other_clients_can_still_page() {
    let (directory, _) = setting();
    let base = add_branch(directory, "cookies", 5);
    let proxy = eager_proxy(&directory.endpoint(), 1);
    let (dn, password) = QUIRKS.administrator;
    let mut clients = crowd::sharing(&proxy, dn, password, 12);
    let mut first = clients.remove(0);
    let (_, cookie) = crowd::page(&mut first, &base, b"");
    crowd::assert_page_is_cut_off(&mut clients.remove(0), &base, &cookie);
    assert_eq!(crowd::search(&mut clients[0], &base), 0, "plain searches go on");

    let pages = |client: &mut _, mut cookie: Vec<u8>| {
        (1..).find(|_| {
            let done;
            (done, cookie) = crowd::page(client, &base, &cookie);
            assert_eq!(done.code(), 0, "{done:?}");
            cookie.is_empty()
        })
    };
    let directly = pages(&mut directory.admin(), Vec::new());
    thread::scope(|scope| {
        for client in &mut clients {
            scope.spawn(|| assert_eq!(pages(client, Vec::new()), directly));
        }
        assert_eq!(crowd::page(&mut first, &base, &cookie).0.code(), 0);
        drop(first);
    });
}
