//! The `strandline profile` command. It contacts no cluster.

use clap::{Args, Subcommand};
use serde_json::json;
use strandline_config::{ClientFile, login_setting, setting_text};

use crate::admin::connection::source::Source;
use crate::admin::connection::store;
use crate::admin::error::AdminError;
use crate::admin::manage::listing::{Listing, sorted};
use crate::admin::options::ConnectOptions;
use crate::admin::undo::call::note_final;
use crate::admin::user_text::{note, read_value};
use crate::exit::{Output, print_error};
use crate::settings::PROFILE_VARIABLE;

/// The names of the settings that a command reads start with one of these.
const PREFIXES: [&str; 10] = [
    ClientFile::SERVERS,
    "metadata.broker.list",
    "security.protocol",
    "ssl.",
    "sasl.",
    "https.ca.",
    "basic.auth.",
    "bearer.auth.",
    "schema.registry.",
    "config.providers",
];
/// A setting may be secret unless its name ends with one of these.
const PUBLIC: [&str; 10] = [
    ".servers",
    ".list",
    ".protocol",
    ".mechanism",
    ".mechanisms",
    ".username",
    ".location",
    ".type",
    ".algorithm",
    ".id",
];

/// The arguments of `strandline profile`.
#[derive(Debug, Args)]
#[command(after_help = "Examples:
  strandline profile create staging -b staging:9092 --use
  strandline profile create prod --command-config ~/.config/kcat.conf
  strandline profile set prod --set sasl.username=alice --from-file sasl.password=alice.txt
  strandline profile list
  strandline profile use prod
  strandline profile current
  strandline profile show staging
  strandline profile delete staging
  strandline topics list --profile prod")]
#[command(mut_arg("bootstrap_server", |argument| argument.help("The brokers to save, separated by commas")))]
#[command(mut_arg("profile", |argument| argument.help("The profile to copy or to show")))]
pub struct ProfileOptions {
    #[command(subcommand)]
    action: Action,
    #[command(flatten)]
    connect: ConnectOptions,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Lists the profiles.
    List,
    /// Saves --bootstrap-server and the settings in --command-config under a name.
    Create(Edit),
    /// Changes some settings of a profile, and keeps the others.
    Set(Edit),
    /// Chooses the profile of the commands that name no cluster.
    Use {
        /// The profile's name.
        #[arg(required_unless_present = "none")]
        name: Option<String>,
        /// Chooses no profile.
        #[arg(long, conflicts_with = "name")]
        none: bool,
    },
    /// Prints the name of the current profile.
    Current,
    /// Shows a profile without its secrets.
    #[command(alias = "print")]
    Show {
        /// The default is the current profile.
        name: Option<String>,
    },
    /// Deletes a profile.
    Delete {
        /// The profile's name.
        name: String,
    },
}

#[derive(Debug, Args)]
struct Edit {
    /// The profile's name.
    name: String,
    /// A setting of a Java client or of kcat. May be repeated.
    #[arg(long, value_name = "NAME=VALUE", value_parser = setting_text::split)]
    set: Vec<(String, String)>,
    /// Reads a value, such as sasl.password, from a file. May be repeated.
    #[arg(long, value_name = "NAME=FILE", value_parser = setting_text::split)]
    from_file: Vec<(String, String)>,
    /// Removes a setting. May be repeated.
    #[arg(long, value_name = "NAME")]
    unset: Vec<String>,
    /// Also makes it the current profile.
    #[arg(long = "use")]
    is_chosen: bool,
}

pub(crate) fn profile(options: &ProfileOptions) -> Result<Output, AdminError> {
    let connect = &options.connect;
    let current =
        || store::current()?.ok_or_else(|| AdminError::Refused("no profile is in use".to_owned()));
    let listing = match &options.action {
        Action::List => list()?,
        Action::Create(edit) if store::names()?.contains(&edit.name) => {
            return Err(AdminError::Refused(format!(
                "profile {} exists: change it with 'profile set'",
                edit.name
            )));
        }
        Action::Create(edit) => save(edit, ClientFile::default(), connect)?,
        Action::Set(edit) => save(edit, store::load(&edit.name)?.file()?, connect)?,
        Action::Use { name, .. } => {
            Listing::new(json!({"profile": name})).line(&choose(name.as_deref())?)
        }
        Action::Current => {
            current().map(|name| Listing::new(json!({"profile": name})).line(&name))?
        }
        Action::Show { name } => show(
            &name
                .clone()
                .or(connect.profile.clone())
                .map_or_else(current, Ok)?,
        )?,
        Action::Delete { name } => {
            store::delete(name)?;
            note_final("the deletion of a profile");
            if store::chosen()?.as_ref() == Some(name) {
                print_error(&choose(None)?);
            }
            Listing::new(json!({"profile": name})).line(&format!("deleted profile {name}"))
        }
    };
    listing.output(connect)
}

fn list() -> Result<Listing, AdminError> {
    let current = store::current()?;
    let rows = store::names()?.into_iter().map(|name| {
        // The list must also work while one profile is damaged.
        let file = store::load(&name).and_then(|source| source.file()).unwrap_or_default();
        json!({"profile": name, "current": current.as_ref() == Some(&name), "brokers": file.get(ClientFile::SERVERS)})
    });
    Ok(Listing::of_rows(
        sorted(rows.collect(), &["profile"]),
        &["profile", "current", "brokers"],
    ))
}

fn show(name: &str) -> Result<Listing, AdminError> {
    let file = store::load(name)?.file()?;
    let path = store::path(name)?.display().to_string();
    let rows = Vec::from_iter(file.entries().map(|(name, value)| {
        let is_public = PUBLIC.iter().any(|suffix| name.ends_with(suffix));
        json!({"name": name, "value": if is_public { value } else { "[hidden]" }})
    }));
    let listing = Listing::new(json!({"profile": name, "file": path, "settings": rows}));
    Ok(listing
        .line(&format!("profile {name} is in {path}"))
        .table("settings", &["name", "value"]))
}

fn choose(name: Option<&str>) -> Result<String, AdminError> {
    name.map(store::load).transpose()?;
    store::choose(name)?;
    if store::current()?.as_deref() != name {
        print_error(&format!(
            "{PROFILE_VARIABLE} is set, and wins over this choice"
        ));
    }
    let target = name.map_or("localhost:9092".to_owned(), |name| {
        format!("profile {name}")
    });
    Ok(format!("commands that name no cluster now use {target}"))
}

fn save(
    edit: &Edit,
    mut file: ClientFile,
    connect: &ConnectOptions,
) -> Result<Listing, AdminError> {
    let is_new = file.entries().next().is_none();
    for (name, mut value) in new_settings(edit, connect)? {
        if !is_new && file.get(&name).is_none() {
            note(&format!(
                "the profile has no setting {name}, so this creates it"
            ));
        }
        // The profile must work in every directory.
        let is_path = name.ends_with(".location") || name.ends_with(".file");
        if is_path && value != "probe" && !value.contains("${") {
            value = std::path::absolute(&value).map_or(value, |path| path.display().to_string());
        }
        file.set(&name, Some(value));
    }
    let name = &edit.name;
    for setting in &edit.unset {
        file.get(setting)
            .ok_or_else(|| AdminError::usage(format!("the profile has no setting {setting:?}")))?;
        file.set(setting, None);
    }
    if file
        .get("sasl.jaas.config")
        .and(file.get("sasl.password"))
        .is_some()
    {
        print_error("sasl.jaas.config wins over sasl.password: remove one with --unset");
    }
    let source = Source {
        title: format!("profile {name}"),
        text: file.to_string(),
    };
    source.servers()?.ok_or_else(|| {
        AdminError::usage(
            "a profile needs --bootstrap-server, or a file with bootstrap.servers".to_owned(),
        )
    })?;
    // A later 'profile set' can complete the login, so only its use fails.
    let unused = source.config()?.unused;
    for message in unused.warnings().iter().chain(&unused.refusals()) {
        note(message);
    }
    store::save(name, &source.text)?;
    if !edit.unset.is_empty() {
        note_final("the removal of a profile's setting");
    }
    let listing = show(name)?;
    Ok(
        match edit.is_chosen || store::chosen()?.as_ref() == Some(name) {
            true => listing.line(&choose(Some(name))?),
            false => listing.line(&format!(
                "choose it with --profile {name}, or with 'strandline profile use {name}'"
            )),
        },
    )
}

/// Later settings win.
fn new_settings(
    edit: &Edit,
    connect: &ConnectOptions,
) -> Result<Vec<(String, String)>, AdminError> {
    let is_read = |name: &str| PREFIXES.iter().any(|prefix| name.starts_with(prefix));
    if let Some((name, _)) = edit
        .set
        .iter()
        .chain(&edit.from_file)
        .find(|setting| !is_read(&setting.0))
    {
        return Err(AdminError::usage(format!(
            "no command reads the setting {name:?}"
        )));
    }
    let copied = connect.profile.as_deref().map(store::load);
    let mut all = Vec::new();
    for source in copied
        .into_iter()
        .chain(connect.command_config.as_deref().map(Source::read))
    {
        for (name, value) in source?.file()?.entries() {
            if is_read(name) {
                all.push((name.to_owned(), value.to_owned()));
            } else if let Some(name) = login_setting(name) {
                note(&format!(
                    "the profile leaves out {name}: no command reads it from a profile"
                ));
            }
        }
    }
    all.extend(edit.set.iter().cloned());
    for (name, path) in &edit.from_file {
        let value = read_value(path.as_ref())?;
        if name.ends_with("password") && value.trim() != value {
            return Err(AdminError::usage(format!(
                "{path} has blanks around the password, which only sasl.jaas.config can keep"
            )));
        }
        all.push((name.clone(), value));
    }
    if !connect.bootstrap_server.is_empty() {
        let servers = Vec::from_iter(connect.bootstrap_server.iter().map(ToString::to_string));
        all.push((ClientFile::SERVERS.to_owned(), servers.join(",")));
    }
    Ok(all)
}
