//! `init` prefers the PDC emulator.

use bindproxy_tests::init::Init;
use bindproxy_tests::samba::{ADMINISTRATOR, ADMINISTRATOR_PASSWORD};
use serde_json::Value;

use super::site::Site;

#[test]
fn init_lists_the_pdc_emulator_first_or_names_it_if_it_was_not_given() {
    let site = Site::of_windows();
    for (places, expected) in [(&[1, 0, 2][..], &[0_usize, 1, 2][..]), (&[2, 1], &[2, 1])] {
        let init = Init::default();
        let mut arguments: Vec<String> =
            places.iter().map(|place: &usize| site.links[*place].endpoint().url()).collect();
        arguments.push("--insecure-allow-cleartext".to_owned());
        arguments.extend(init.account(ADMINISTRATOR, ADMINISTRATOR_PASSWORD));
        let report = init.succeed(&arguments);
        assert_eq!(report.contains("WARN  PDC emulator"), !places.contains(&0), "{report}");
        let written: Value = serde_saphyr::from_str(&init.read("bindproxy.yaml")).unwrap();
        for (position, place) in expected.iter().enumerate() {
            let upstream = &written["upstreams"][position];
            assert_eq!(upstream["port"], site.links[*place].address().port());
            assert_eq!(upstream["priority"].as_u64(), (position > 0).then_some(1));
        }
    }
}
