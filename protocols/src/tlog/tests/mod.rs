mod attacks;
mod formats;
mod vectors;
mod world;
