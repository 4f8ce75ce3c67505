//! What a cluster's members share: a CA, a hashing key, a token.

use crate::certificates::Authority;
use crate::scratch::Scratch;

pub const TOKEN: &str = "a-token-of-the-lab";

#[derive(Debug)]
pub struct Credentials {
    pub authority: Authority,
    pub cluster: String,
    pub hash_key: [u8; 32],
}

impl Credentials {
    pub(super) fn new(scratch: &Scratch, cluster: &str) -> Self {
        scratch.write("admin.token", TOKEN);
        Self {
            authority: Authority::new(&scratch.join("authority")),
            cluster: cluster.to_owned(),
            hash_key: new_hash_key(),
        }
    }
}

/// Returns a new random hashing key.
pub fn new_hash_key() -> [u8; 32] {
    random()
}

/// Returns random bytes.
pub(super) fn random<const OCTETS: usize>() -> [u8; OCTETS] {
    let mut octets = [0; OCTETS];
    rand::TryRng::try_fill_bytes(&mut rand::rngs::SysRng, &mut octets).expect("the system's random numbers");
    octets
}
