mod attacks;
mod formats;
mod world;
