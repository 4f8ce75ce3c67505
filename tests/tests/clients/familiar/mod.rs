//! Runs the files in `deploy/examples/familiar-addresses`, as `docs/familiar-addresses.md` describes.

mod mail;
mod mail_server;
mod postfix;
mod proxy_files;
mod site;
mod vpn;
