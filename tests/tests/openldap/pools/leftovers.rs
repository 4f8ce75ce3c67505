//! Short-lived clients leave a virtual list view or a sorted search unfinished. slapd keeps its state until the
//! connection ends, and has room for only a few.

use bindproxy_tests::ldap::Connection;
use bindproxy_tests::pool::{self, Answer};
use bindproxy_tests::request;

use super::fixture::{self, as_directly, assert_all_have, list};

fn fourteen_clients(policy: &str, logs_in: bool, search: fn(&mut Connection) -> Answer, leave: fn(Connection)) {
    let answers = as_directly(&fixture::settings(), policy, |slapd, front| {
        let dn = slapd.add_user("application", "right");
        let client = |_| {
            let mut connection = front.connect();
            if logs_in {
                assert_eq!(connection.bind(&dn, "right"), 0);
            }
            let answer = search(&mut connection);
            leave(connection);
            answer
        };
        (0..14).map(client).collect()
    });
    assert_all_have(&answers, 5);
}

fn view(connection: &mut Connection) -> Answer {
    pool::ask(connection, &list(), &[request::sort("cn", false), request::view(1, 5)])
}

fn first_sorted_page(connection: &mut Connection) -> Answer {
    pool::page(connection, &list(), 5, &mut Vec::new(), &[request::sort("cn", false)])
}

#[test]
fn unfinished_virtual_list_views_do_not_keep_later_clients_from_opening_their_own() {
    fourteen_clients("", true, view, pool::unbind);
}

#[test]
fn an_unfinished_virtual_list_view_blocks_no_client_without_connection_sharing() {
    fourteen_clients("sharing: {mode: Off}", true, view, pool::unbind);
}

#[test]
fn an_unfinished_virtual_list_view_of_an_anonymous_client_blocks_no_other_client() {
    fourteen_clients("", false, view, pool::unbind);
}

#[test]
fn an_unfinished_virtual_list_view_blocks_no_client_after_a_close_without_an_unbind() {
    fourteen_clients("", true, view, |mut connection| {
        connection.half_close();
        connection.frames_to_end();
    });
}

#[test]
fn an_unfinished_virtual_list_view_blocks_no_client_after_its_client_binds_again_and_leaves() {
    fourteen_clients("", true, view, |mut connection| {
        assert_eq!(connection.bind("", ""), 0);
        pool::unbind(connection);
    });
}

#[test]
fn an_unfinished_sorted_paged_search_blocks_nobody() {
    fourteen_clients("", true, first_sorted_page, pool::unbind);
}
