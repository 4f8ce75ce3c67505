//! The demo's clients: the users, the phone, and the attacker.

use std::net::SocketAddr;

use bindproxy_directory::client::{Client, ClientError};

use super::DemoError;
use super::directory::User;
use super::screen::{Screen, Tone};
use crate::codec::code;

/// Sends the passwords on one connection. Returns how many were answered with "invalid credentials".
pub(super) async fn try_passwords(
    who: &'static str,
    server: SocketAddr,
    user: &User,
    passwords: Vec<String>,
) -> Result<usize, DemoError> {
    let trying = async {
        let mut client = Client::connect(server).await?;
        let mut refused = 0;
        for password in passwords {
            let (answer, _) = client.bind(user.dn, &password).await?;
            refused += usize::from(answer == code::INVALID_CREDENTIALS);
        }
        client.unbind().await?;
        Ok(refused)
    };
    trying.await.map_err(|source| DemoError::Client { who, source })
}

/// Sends the correct password, and prints the answer after `label`. Returns true if the user logged in.
pub(super) async fn log_in(
    screen: &mut Screen<'_>,
    label: &str,
    server: SocketAddr,
    user: &User,
) -> Result<bool, DemoError> {
    let (answer, identity) =
        bind(server, user).await.map_err(|source| DemoError::Client { who: user.login, source })?;
    match answer {
        code::SUCCESS => screen.fact(label, &format!("welcome, {identity}"), Tone::Good)?,
        code::INVALID_CREDENTIALS => screen.fact(label, "rejected, although the password is correct", Tone::Bad)?,
        other => screen.fact(label, &format!("rejected with result code {other}"), Tone::Bad)?,
    }
    Ok(answer == code::SUCCESS)
}

async fn bind(server: SocketAddr, user: &User) -> Result<(u32, String), ClientError> {
    let mut client = Client::connect(server).await?;
    let (answer, _) = client.bind(user.dn, user.password).await?;
    let identity = client.who_am_i().await?;
    client.unbind().await?;
    Ok((answer, identity))
}
