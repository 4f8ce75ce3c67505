//! The HTML of the status page. Everything that comes from elsewhere is escaped by `maud`.

mod answer;
mod bars;
pub(super) mod clearing;
pub(super) mod devices;
pub(super) mod forms;
pub(super) mod frame;
pub(super) mod health;
pub(super) mod locked;
pub(super) mod overview;
mod preview;
mod remembered;
#[cfg(test)]
mod tests;
