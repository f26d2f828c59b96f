//! The trait of all calls, and the macro that defines them.

use strandline_wire::Request;

use crate::call::adapter::{self, Carrier, Fields, Form, Payload};
use crate::call::refusal::Refusal;

/// The Kafka request that carries a call.
pub type RequestOf<C> = <<C as Call>::Form as Form>::Carrier;
/// The Kafka response that carries its reply.
pub type ResponseOf<C> = <RequestOf<C> as Request>::Response;

/// A request that names the type of its reply. [`calls!`](crate::calls) implements it.
pub trait Call: Sized {
    /// What the broker returns.
    type Reply: Payload;
    /// How both travel.
    type Form: Form;
    /// The version in which to send [`Call::request`].
    const VERSION: i16 = RequestOf::<Self>::VERSION;

    /// Returns the request's tagged fields.
    fn write(&self) -> Fields;

    /// Returns `None` unless the fields contain this call.
    fn read(fields: &Fields) -> Option<Self>;

    /// Returns the Kafka request.
    fn request(&self) -> RequestOf<Self> {
        Carrier::carry(self.write())
    }

    /// Returns the reply in a Kafka response, or the broker's refusal.
    fn reply(response: ResponseOf<Self>) -> Result<Self::Reply, Refusal> {
        adapter::read_reply::<Self::Form, _>(response)
    }
}

/// Defines calls. A row has the type with its content, the reply, the form, and the JSON keys that
/// tell the calls of one form apart.
#[macro_export]
macro_rules! calls {
    ($($(#[$doc:meta])* $vis:vis $name:ident $(($body:ty))? -> $reply:ty, $form:ident $($key:literal)*;)*) => {$(
        $(#[$doc])*
        #[derive(Debug, Clone)]
        $vis struct $name $((pub $body))?;

        const _: () = {
            use $crate::call::adapter::{self, Fields, Form, Payload};
            impl $crate::call::Call for $name {
                type Reply = $reply;
                type Form = adapter::$form;
                $crate::calls!(@content adapter::$form::TAG, $(($body))? [$($key),*]);
            }
        };
    )*};
    (@content $tag:expr, ($body:ty) $keys:tt) => {
        fn write(&self) -> Fields { Payload::write(&self.0, $tag, &$keys) }
        fn read(fields: &Fields) -> Option<Self> { Payload::read(fields, $tag, &$keys).map(Self) }
    };
    // A call without content is only its key.
    (@content $tag:expr, [$key:literal]) => {
        fn write(&self) -> Fields { $key.to_owned().write($tag, &[]) }
        fn read(fields: &Fields) -> Option<Self> { (String::read(fields, $tag, &[])? == $key).then_some(Self) }
    };
}
