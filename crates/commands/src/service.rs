//! Runs a command on the files of a systemd service as that service would run it.
//!
//! The unit has settings that the file lacks: the data directory, the environment, and the user. A
//! command with the unit's `--config` takes them from there, so it also works with the file of an
//! earlier release.
//!
//! The process gives up root before it takes the environment, which the service's user may control.

mod account;
pub(crate) mod unit;

use std::ffi::OsStr;
use std::io;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};

use rustix::process::geteuid;
use strandline_config::{environment_name, parse_properties};

use crate::arguments::{Command, MetadataCommand};
use crate::exit::print_error;
use crate::service::account::Account;
use crate::service::unit::{DATA_DIR, Unit, value_of};
use crate::settings::ServerArgs;

/// Is set once the process has the service's user and environment. A prefix would make it a setting.
const ADOPTED: &str = "AS_STRANDLINE_SERVICE";

/// Why a command cannot run as the service.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ServiceError {
    #[error(
        "these settings belong to {unit}, whose files belong to {user}: run the command as root"
    )]
    OtherUser { unit: String, user: String },
    #[error(
        "the settings file has {DATA_DIR}={in_file}, but {unit} overrides it with {in_unit}: make them agree, or choose one with --set"
    )]
    TwoDirectories {
        unit: String,
        in_file: String,
        in_unit: String,
    },
    #[error("cannot {action}")]
    Io { action: String, source: io::Error },
}

fn cannot(action: String) -> impl FnOnce(io::Error) -> ServiceError {
    |source| ServiceError::Io { action, source }
}

/// The arguments of a command that needs no running node.
struct Offline<'a> {
    settings: &'a mut ServerArgs,
    /// The buckets among the arguments.
    urls: Vec<&'a mut String>,
    writes: Writes,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Writes {
    /// The node's directories.
    Node,
    /// The bucket at its last URL, which need not exist.
    NewBucket,
    /// At most a bucket that exists.
    Bucket,
}

/// Takes the user, the environment, the directory and the flags of the service that has the command's
/// settings file, if there is one. It may replace the process, so call it before a thread starts.
pub(crate) fn adopt(command: &mut Command) -> Result<(), ServiceError> {
    let Some(mut offline) = Offline::of(command) else {
        return Ok(());
    };
    let Some(unit) = offline.unit()? else {
        return Ok(());
    };
    offline
        .make_paths_absolute()
        .map_err(cannot("find the working directory".to_owned()))?;
    if std::env::var_os(ADOPTED).is_none() {
        if offline.names_other_node(&unit) {
            return Ok(());
        }
        if let Err(conflict) = offline.check_data_dir(&unit) {
            if offline.writes == Writes::Node {
                return Err(conflict);
            }
            print_error(&conflict.to_string());
        }
        become_service(&unit, &offline)?;
    }
    offline.settings.set.splice(..0, unit.flags);
    // Without access to it, a user can still check or read a bucket.
    if let Some(dir) = unit.working_dir
        && let Err(error) = std::env::set_current_dir(&dir)
        && offline.writes == Writes::Node
    {
        return Err(cannot(format!("enter {}", dir.display()))(error));
    }
    Ok(())
}

/// Warns if root starts a broker with the settings file of a service that has another user.
pub fn warn_of_root(settings: &ServerArgs) {
    if geteuid().is_root()
        && let Some(config) = &settings.config
        && let Ok(Some(unit)) = Unit::find(Path::new("/"), config)
        && let Some(dir) = unit.data_dir()
        && unit.user != "root"
    {
        print_error(&format!(
            "{} cannot use files that this broker creates as root: run `chown -R {}: {}` before you start that service",
            unit.name,
            unit.user,
            dir.display()
        ));
    }
}

/// Returns only if the process cannot or need not change.
fn become_service(unit: &Unit, offline: &Offline<'_>) -> Result<(), ServiceError> {
    let name = &unit.name;
    let user = &unit.user;
    let account = Account::find(user, unit.group.as_deref())
        .map_err(cannot(format!("find the user {user} of {name}")))?;
    if let Some(dir) = &unit.state_dir
        && account.is_used_by_another(dir)
    {
        // A start of the service would have taken the files, so something else may be running this node.
        print_error(&format!(
            "the files in {} do not belong to {user}, so the command runs without the user and the environment of {name}",
            dir.display()
        ));
        return Ok(());
    }
    let is_root = geteuid().is_root();
    if !is_root && !account.is_current() && offline.writes == Writes::Node {
        return Err(ServiceError::OtherUser {
            unit: name.clone(),
            user: user.clone(),
        });
    }
    let mut variables = variables(unit)?;
    // As for a broker, the caller's variables override the files.
    variables.retain(|(name, _)| std::env::var_os(name).is_none());
    if is_root {
        let dir = unit.data_dir().map(|dir| format!(" in {}", dir.display()));
        print_error(&format!(
            "running as {user}{}, with the environment of {name}",
            dir.unwrap_or_default()
        ));
        let new_bucket = offline.new_bucket();
        for dir in unit.state_dir.as_deref().into_iter().chain(new_bucket) {
            account
                .own(dir)
                .map_err(cannot(format!("give {} to {user}", dir.display())))?;
        }
        account.assume().map_err(cannot(format!("become {user}")))?;
        variables.insert(0, ("HOME".to_owned(), account.home));
    } else if variables.is_empty() {
        return Ok(());
    }
    let mut words = std::env::args_os();
    // The new user may lack access to the program's folder.
    let error = std::process::Command::new("/proc/self/exe")
        .arg0(words.next().unwrap_or_default())
        .args(words)
        .envs(variables)
        .env(ADOPTED, name)
        .exec();
    Err(cannot(format!("restart with the environment of {name}"))(
        error,
    ))
}

/// Returns the service's variables. A later one overrides an earlier one.
fn variables(unit: &Unit) -> Result<Vec<(String, String)>, ServiceError> {
    let mut all = unit.environment.clone();
    for path in &unit.environment_files {
        match unit::read_environment(path) {
            Ok(variables) => all.extend(variables),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => print_error(&format!(
                "this user cannot read {}, so the command lacks its variables: run it as root to use them",
                path.display()
            )),
            Err(error) => return Err(cannot(format!("read {}", path.display()))(error)),
        }
    }
    Ok(all)
}

impl<'a> Offline<'a> {
    fn of(command: &'a mut Command) -> Option<Self> {
        let new = |settings, urls, writes| Self {
            settings,
            urls,
            writes,
        };
        Some(match command {
            Command::Format(args) => new(&mut args.settings, Vec::new(), Writes::Node),
            Command::Metadata(MetadataCommand::Recover(args)) => {
                new(args, Vec::new(), Writes::Node)
            }
            Command::Rebuild(args) => new(
                &mut args.settings,
                vec![&mut args.options.from],
                Writes::Node,
            ),
            Command::CopyBucket(args) => {
                let urls = vec![&mut args.from, &mut args.to];
                new(&mut args.settings, urls, Writes::NewBucket)
            }
            Command::Doctor(args) => new(&mut args.settings, Vec::new(), Writes::Bucket),
            Command::Verify(args) => {
                new(&mut args.settings, vec![&mut args.bucket], Writes::Bucket)
            }
            Command::Tier(args) => new(
                &mut args.settings,
                Vec::from_iter(&mut args.bucket),
                Writes::Bucket,
            ),
            Command::Copies(command) => {
                let location = command.location_mut();
                new(
                    &mut location.settings,
                    Vec::from_iter(&mut location.bucket),
                    Writes::Bucket,
                )
            }
            _ => return None,
        })
    }

    /// Returns the service that has the command's settings file.
    fn unit(&self) -> Result<Option<Unit>, ServiceError> {
        let root = Path::new("/");
        let Some(config) = &self.settings.config else {
            if self.writes == Writes::Node
                && let Ok(Some(unit)) = Unit::read(root, None)
                && let Some(config) = unit.config
            {
                print_error(&format!(
                    "without --config {}, this command does not use the directories of {}",
                    config.display(),
                    unit.name
                ));
            }
            return Ok(None);
        };
        Unit::find(root, config).map_err(cannot("read the units of systemd".to_owned()))
    }

    /// Keeps the meaning of the arguments in the service's working directory.
    fn make_paths_absolute(&mut self) -> io::Result<()> {
        if let Some(config) = &mut self.settings.config {
            *config = std::path::absolute(&config)?;
        }
        for url in &mut self.urls {
            if let Some(path) = url.strip_prefix("file://").filter(|path| !path.is_empty()) {
                **url = format!("file://{}", std::path::absolute(path)?.display());
            }
        }
        Ok(())
    }

    /// Returns `true` if the caller names another data directory, as for a drill.
    fn names_other_node(&self, unit: &Unit) -> bool {
        let variable = std::env::var_os(environment_name(DATA_DIR));
        let flag = value_of(&self.settings.set, DATA_DIR).map(OsStr::new);
        let named = flag.or(variable.as_deref()).map(resolved);
        named.is_some_and(|dir| Some(dir) != unit.data_dir().map(resolved))
    }

    /// Fails if the node's directory depends on whether systemd starts it, unless the caller has chosen one.
    fn check_data_dir(&self, unit: &Unit) -> Result<(), ServiceError> {
        let is_chosen = value_of(&self.settings.set, DATA_DIR).is_some();
        let in_file = self.settings.config.as_deref().and_then(data_dir_in);
        match (in_file, unit.data_dir()) {
            (Some(in_file), Some(in_unit))
                if !is_chosen && resolved(in_unit.join(&in_file)) != resolved(in_unit) =>
            {
                Err(ServiceError::TwoDirectories {
                    unit: unit.name.clone(),
                    in_file: in_file.escape_debug().to_string(),
                    in_unit: in_unit.display().to_string(),
                })
            }
            _ => Ok(()),
        }
    }

    /// Returns the directory of a bucket that the command will create.
    fn new_bucket(&self) -> Option<&Path> {
        let url = self
            .urls
            .last()
            .filter(|_| self.writes == Writes::NewBucket)?;
        let dir = Path::new(url.strip_prefix("file://")?);
        matches!(dir.try_exists(), Ok(false)).then_some(dir)
    }
}

/// The loading of the settings reports a faulty file.
fn data_dir_in(config: &Path) -> Option<String> {
    let text = crate::settings::read_properties(config).ok()?;
    let properties = parse_properties(&text).ok()?;
    let last = properties.into_iter().rfind(|line| line.name == DATA_DIR)?;
    Some(last.value.trim().to_owned())
}

fn resolved(path: impl AsRef<Path>) -> PathBuf {
    let path = path.as_ref();
    path.canonicalize().unwrap_or_else(|_| path.to_owned())
}
