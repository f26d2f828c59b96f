//! The trait of all calls, and the macro that defines them.

use bytes::Bytes;

use crate::payload::Payload;
use crate::refusal::{Refusal, undecodable};

/// A request that names the type of its reply. [`calls!`](crate::calls) implements it.
pub trait Call: Payload {
    /// What the broker returns.
    type Reply: Payload;
    /// The name in the request, in the audit log and in the metric. It must never change.
    const NAME: &'static str;

    /// Decodes the content of a response.
    fn reply(content: Bytes) -> Result<Self::Reply, Refusal> {
        Payload::decode(content).ok_or_else(undecodable)
    }
}

/// Defines calls. A row has the type with its content, the reply, and the name.
#[macro_export]
macro_rules! calls {
    ($($(#[$doc:meta])* $vis:vis $type:ident $(($body:ty))? -> $reply:ty, $name:literal;)*) => {$(
        $(#[$doc])*
        #[derive(Debug, Clone)]
        $vis struct $type $((pub $body))?;

        impl $crate::Call for $type {
            type Reply = $reply;
            const NAME: &'static str = $name;
        }

        impl $crate::Payload for $type {
            $crate::calls!(@content $($body)?);
        }
    )*};
    (@content $body:ty) => {
        fn encode(&self) -> ::bytes::Bytes {
            <$body as $crate::Payload>::encode(&self.0)
        }
        fn decode(content: ::bytes::Bytes) -> Option<Self> {
            <$body as $crate::Payload>::decode(content).map(Self)
        }
    };
    (@content) => {
        fn encode(&self) -> ::bytes::Bytes {
            ::bytes::Bytes::new()
        }
        fn decode(content: ::bytes::Bytes) -> Option<Self> {
            content.is_empty().then_some(Self)
        }
    };
}
