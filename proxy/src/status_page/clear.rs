//! Clears the cached failures of a user: asks for confirmation, clears them once, and redirects to the updated page
//! about the user.

use std::sync::Arc;

use axum::Form;
use axum::extract::{Extension, Query, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect, Response};
use bindproxy_help_desk::api::FlushRequest;
use rand::RngExt as _;
use serde::Deserialize;

use super::context::{Page, ThisPage};
use super::cookie::Role;
use super::receipt::{Outcome, Receipt};
use super::view::{clearing, forms};
use super::visitor::Visitor;
use crate::admin::Requester;
use crate::admin::auth::Peer;
use crate::spent_tokens::Token;

pub(super) const PATH: &str = "/status/forget";

#[derive(Deserialize)]
pub(super) struct Asked {
    #[serde(default)]
    name: String,
}

pub(super) async fn ask(
    State(page): ThisPage,
    Extension(visitor): Extension<Visitor>,
    Query(Asked { name }): Query<Asked>,
) -> Response {
    if visitor.role < Role::Flusher {
        return page.may_not_clear(&visitor);
    }
    let explained = if name.is_empty() { None } else { page.api.explain(name.clone()).await.ok() };
    let who = clearing::who(&name, explained.as_ref());
    page.found("Clear cached failures?", &visitor, &clearing::question(&name, &who, rand::rng().random(), &visitor))
}

#[derive(Deserialize)]
pub(super) struct Confirmed {
    name: String,
    #[serde(default)]
    token: String,
    /// Identifies the form.
    form: u64,
}

pub(super) async fn confirm(
    State(page): ThisPage,
    Extension(visitor): Extension<Visitor>,
    Extension(Peer(peer)): Extension<Peer>,
    Form(Confirmed { name, token, form }): Form<Confirmed>,
) -> Response {
    if visitor.role < Role::Flusher {
        return page.may_not_clear(&visitor);
    }
    if !visitor.has_sent(&token) {
        return page.refuse_form();
    }
    let by = Requester { login: visitor.login, address: peer.ip() };
    let mut next = forms::query("/status", &name);
    if let Some(receipt) = page.sent_forms.once(form, clear(page.clone(), form, name.clone(), by)).await {
        next = format!("{next}&receipt={}", receipt.sealed(&name, &page.entrance.signer()));
    }
    Redirect::to(&next).into_response()
}

async fn clear(page: Arc<Page>, form: u64, name: String, by: Requester) -> Receipt {
    let now = page.now();
    let session = page.config().map(|config| config.session_seconds.duration()).unwrap_or_default();
    let token = Token { id: form, ends: (now + session).as_secs() };
    if !page.entrance.shared.spent_tokens.spend(token, now) {
        return Receipt { at: now.as_secs(), outcome: Outcome::Repeated };
    }
    let login = by.login.clone();
    let (_, flushed) = tokio::join!(page.api.share_spent(token), page.api.flush(FlushRequest::Name(name.clone()), by));
    let outcome = Outcome::of(flushed);
    if matches!(outcome, Outcome::Cleared { .. } | Outcome::StillBlocked(_)) {
        page.log(&name, |name| {
            tracing::info!(%name, by = login.as_deref(), "cached failures cleared from the status page");
        });
    }
    Receipt { at: page.now().as_secs(), outcome }
}

impl Page {
    fn may_not_clear(&self, visitor: &Visitor) -> Response {
        let text = "Your account can view this page, but is not allowed to clear cached failures.";
        let message = forms::message("Not allowed", text);
        self.shown(StatusCode::FORBIDDEN, "Not allowed", Some(visitor), &message)
    }
}
