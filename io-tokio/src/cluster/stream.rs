//! A macro with the boilerplate that a node's public streams share, such as `Events` and
//! `Subscription`.

/// Implements `Stream`, `Debug` and `next` for a type that has a field `shared` and a method
/// `pop(&Waker) -> Poll<Option<Item>>`. The generated docs call an item `$noun`. The optional last
/// argument names a method that returns an item without waiting.
macro_rules! impl_stream {
    ($name:ident $(<$T:ident>)?, $item:ty, $noun:literal $(, $try_next:ident)?) => {
        const _: () = {
            use std::pin::Pin;
            use std::task::{Context, Poll, ready};
            use std::{fmt, future};

            use futures_core::Stream;
            use tokio::task::coop;

            impl $(<$T>)? $name $(<$T>)? {
                #[doc = concat!("Waits for the next ", $noun, ". Cancel safe.")]
                pub async fn next(&mut self) -> Option<$item> {
                    future::poll_fn(|context| Pin::new(&mut *self).poll_next(context)).await
                }

                $(#[doc = concat!("The next ", $noun, ", if one is waiting.")]
                pub fn $try_next(&mut self) -> Option<$item> {
                    match self.pop(std::task::Waker::noop()) {
                        Poll::Ready(item) => item,
                        Poll::Pending => None,
                    }
                })?
            }

            impl $(<$T>)? Stream for $name $(<$T>)? {
                type Item = $item;

                fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<$item>> {
                    // A long backlog must not starve the node's task on a single-threaded runtime.
                    let budget = ready!(coop::poll_proceed(context));
                    let item = ready!(self.get_mut().pop(context.waker()));
                    budget.made_progress();
                    Poll::Ready(item)
                }
            }

            impl $(<$T>)? fmt::Debug for $name $(<$T>)? {
                fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                    f.debug_struct(stringify!($name)).field("node", &self.shared.id).finish_non_exhaustive()
                }
            }
        };
    };
}

pub(super) use impl_stream;
