//! bindproxy in front of a scripted Windows domain of three controllers, set up as in the Active Directory guide and
//! the example configuration.

mod answers;
mod false_alarms;
mod help_desk;
mod init;
mod pdc_emulator;
mod site;
