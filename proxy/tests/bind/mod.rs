//! The rules of the failed-bind store, through its public face.

mod bounds;
mod distrust;
mod leases;
mod lives;
mod merging;
mod model;
mod names;
mod peers;
mod purges;
mod rotation;
mod threads;
mod twins;
mod versions;
mod world;
