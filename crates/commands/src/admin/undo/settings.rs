//! Says what a change of settings can remove, and how to undo it.

use strandline_client::Router;
use strandline_client::configs::Resource;
use strandline_config::setting_text;

use crate::admin::options::ConnectOptions;
use crate::admin::undo::call::Call;
use crate::admin::undo::window::Window;
use crate::admin::user_text::note;

/// The topic settings whose changes can enter the undo window.
const WINDOWED: [&str; 3] = ["retention.ms", "retention.bytes", "cleanup.policy"];

/// A setting that a command has changed.
pub(crate) struct Change<'a> {
    pub(crate) name: &'a str,
    pub(crate) old: Old<'a>,
    /// Whether the command has returned it to its default.
    pub(crate) is_unset: bool,
    /// What the change can remove.
    pub(crate) effect: Option<&'static str>,
    /// Whether the command knows both values. Otherwise the change may just as well keep more.
    pub(crate) is_certain: bool,
}

/// The value before a change.
#[derive(Clone, Copy)]
pub(crate) enum Old<'a> {
    Own(&'a str),
    Inherited,
    /// It is secret, or the user may not read it.
    Unknown,
}

/// Prints the advice for the changes that remove data or a value.
pub(crate) async fn note_undo(
    router: &Router,
    connect: &ConnectOptions,
    resource: Resource<'_>,
    changes: &[Change<'_>],
) {
    let is_windowed =
        |change: &Change<'_>| change.effect.is_some() && WINDOWED.contains(&change.name);
    let kept = match resource {
        Resource::Topic(topic) if changes.iter().any(is_windowed) => Window::read(router, topic)
            .await
            .of_lowering(connect, topic),
        _ => None,
    };
    for change in changes {
        if let Some(effect) = change.effect {
            let doubt = match change.is_certain {
                true => "",
                false => "depending on a value that this command cannot read, ",
            };
            note(&format!(
                "{}: {doubt}the change of {} {effect}",
                resource.title(),
                change.name
            ));
        }
        if kept.is_none() || !is_windowed(change) {
            advice(connect, resource, change)
                .iter()
                .for_each(|line| note(line));
        }
    }
    kept.iter().for_each(|line| note(line));
}

/// Returns the advice for a change outside the undo window, if it needs any.
fn advice(connect: &ConnectOptions, resource: Resource<'_>, change: &Change<'_>) -> Option<String> {
    let name = change.name;
    let command = match change.old {
        Old::Own(value) => {
            let value = setting_text::as_input(name, value);
            Some(call("configs set", connect, resource).operand(&format!("{name}={value}")))
        }
        Old::Inherited if change.is_unset => return None,
        Old::Inherited => Some(call("configs unset", connect, resource).operand(name)),
        Old::Unknown => None,
    };
    if change.effect.is_none() {
        return change.is_unset.then(|| match command {
            Some(command) => format!("to undo this, run: {command}"),
            None => {
                format!("to undo this, set {name} again; this command cannot read its old value")
            }
        });
    }
    let loss = match resource {
        Resource::Topic(_) | Resource::Group(_) => "such a removal cannot be undone",
        Resource::Broker(_) | Resource::Cluster => {
            "such a removal cannot be undone, except in the topics that 'strandline undelete' lists"
        }
    };
    Some(match command {
        Some(command) => format!("{loss}. To return to the old value, run: {command}"),
        None => loss.to_owned(),
    })
}

fn call(command: &'static str, connect: &ConnectOptions, resource: Resource<'_>) -> Call {
    let call = Call::new(command, connect);
    match resource {
        Resource::Topic(name) => call.option("--topic", name),
        Resource::Group(name) => call.option("--group", name),
        Resource::Broker(id) => call.option("--broker", &id.to_string()),
        Resource::Cluster => call.flag_if(true, "--cluster"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn advice_for(old: Old<'_>, is_unset: bool, effect: Option<&'static str>) -> String {
        let change = Change {
            name: "a",
            old,
            is_unset,
            effect,
            is_certain: true,
        };
        advice(&ConnectOptions::default(), Resource::Topic("t"), &change).unwrap_or_default()
    }

    #[test]
    fn the_advised_value_has_the_unit_that_the_command_needs() {
        let change = Change {
            name: "retention.ms",
            old: Old::Own("90"),
            is_unset: true,
            effect: None,
            is_certain: true,
        };
        let advice = advice(&ConnectOptions::default(), Resource::Topic("t"), &change);
        assert!(advice.unwrap().contains("retention.ms=90ms "));
    }

    #[test]
    fn only_the_removal_of_data_or_of_a_value_gets_advice() {
        assert_eq!(advice_for(Old::Own("1"), false, None), "");
        assert_eq!(advice_for(Old::Inherited, true, None), "");
        assert_eq!(
            advice_for(Old::Own("1"), true, None),
            "to undo this, run: strandline configs set a=1 --topic t"
        );
        assert!(advice_for(Old::Unknown, true, None).contains("cannot read its old value"));
        let lossy = advice_for(Old::Inherited, false, Some("deletes"));
        assert!(lossy.contains("cannot be undone"));
        assert!(lossy.ends_with("strandline configs unset a --topic t"));
    }
}
