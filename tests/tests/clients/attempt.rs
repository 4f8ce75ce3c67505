//! A login at an application, with the address of the device.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

#[derive(Clone, Debug)]
pub struct Attempt {
    pub address: String,
    pub user: String,
    pub password: String,
}

impl Attempt {
    pub fn new(address: &str, user: &str, password: &str) -> Self {
        Self { address: address.to_owned(), user: user.to_owned(), password: password.to_owned() }
    }

    pub fn sasl_plain(&self) -> String {
        STANDARD.encode(format!("\0{}\0{}", self.user, self.password))
    }
}
