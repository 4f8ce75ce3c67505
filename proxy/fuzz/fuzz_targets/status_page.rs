#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| checks::status_page(data));
