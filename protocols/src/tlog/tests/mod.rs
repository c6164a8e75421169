mod attacks;
mod formats;
mod gaps;
mod world;
