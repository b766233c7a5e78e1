//! Flattens a group into the dotted keys of its `[group.NAME]` table.
//!
//! Structs are destructured in full, so that a new field does not compile until it has a key here.

use std::collections::BTreeMap;

use driver_config::parse::quantity;
use executor_secret::written::shown_value;
use reconciler_core::{
    desired::{
        Amount, Autoscale, BootSpec, Cron, DesiredNodeShape, GroupSettings, Hook, Hooks, JoinMode,
        LivenessBudget, NodeSpec, OnFailure, Overlap, Policy, Probe, ProbeCheck, ProbeOptions,
        RestartPolicy, RunNodeGroupSpec, Timeouts, UpdateMode, UpdatePolicy,
    },
    limits,
    time::Millis,
    tree::CollectTree as _,
};

use super::value::{Value, quoted};

/// The name under which the id of `boot.source` is shown.
pub(super) const SNAPSHOT: &str = "snapshot";

/// The value of one key.
pub(super) struct Entry {
    pub(super) value: Value,
    /// True for a default inside an optional table. It is not listed when the table is added or
    /// removed.
    pub(super) is_default: bool,
}

/// Config keys and their values.
#[derive(Default)]
pub(super) struct Keys(pub(super) BTreeMap<String, Entry>);

impl Keys {
    /// The keys that are part of the revision: changing one replaces the group's nodes.
    pub(super) fn of_spec(spec: &NodeSpec) -> Self {
        let NodeSpec { role, provider, shape, boot, join } = spec;
        let mut keys = Self::default();
        keys.set("role", text(role));
        keys.set("provider", text(provider.as_str()));
        let join = match join {
            JoinMode::None => "none",
            JoinMode::Probe => "probe",
            JoinMode::Agent => "agent",
        };
        keys.set("join.mode", text(join));
        keys.shape(shape);
        keys.table("shape.labels", spec.declared_labels());
        keys.boot(boot);
        keys.code(spec);
        let redacted = spec.with_stored_commands_redacted();
        let redacted: BTreeMap<_, _> = redacted.stored_settings().collect_tree();
        for (key, value) in spec.stored_settings().filter(|it| !NodeSpec::is_code_setting(it.0)) {
            let shown = redacted.get(key).copied().unwrap_or(value);
            let masked = |form: Value| {
                if shown == value {
                    return form;
                }
                Value::Masked { raw: value.to_owned(), shown: Box::new(form) }
            };
            if let Some(key) = key.strip_prefix("for.") {
                keys.set(key, masked(Value::Literal(shown.to_owned())));
                continue;
            }
            if key == NodeSpec::TOGETHER {
                keys.set(key, text("true"));
                continue;
            }
            if key == NodeSpec::COMPLETES {
                keys.set("policy.restart.when", text("failure"));
                continue;
            }
            let table = if key == "platform" { "shape" } else { "boot" };
            let is_secret = key.starts_with("secret_files.");
            let value = match value.parse() {
                Ok(reference) if is_secret => Value::Reference(reference),
                Ok(_) | Err(_) => masked(text(shown)),
            };
            keys.set(&format!("{table}.{key}"), value);
        }
        // These are stored in milliseconds.
        let health = spec.container().healthcheck.unwrap_or_default();
        keys.set("boot.healthcheck.interval", health.interval.map(duration));
        keys.set("boot.healthcheck.timeout", health.timeout.map(duration));
        keys.set("boot.healthcheck.start_period", health.start_period.map(duration));
        let settings = spec.settings();
        keys.set("boot.stop_signal", settings.stop_signal.map(|signal| text(&signal.to_string())));
        keys.set("boot.stop_target", settings.stop_target.map(|target| text(target.as_str())));
        keys.set("boot.stdin", text(if settings.open_stdin { "open" } else { "closed" }));
        keys.set("boot.user", settings.user.as_deref().map(text));
        keys
    }

    /// The keys that take effect without replacing a node, apart from `count`.
    pub(super) fn of_policy(group: &RunNodeGroupSpec, settings: Option<&GroupSettings>) -> Self {
        let Policy {
            restart,
            timeouts,
            settle,
            stable,
            stop_grace,
            max_lost_per_pass,
            kind,
            after,
            update,
            hooks,
            probes,
        } = &*group.policy;
        let mut keys = Self::default();
        keys.set("kind", text(kind.as_str()));
        keys.set("power", text(if group.power.is_all_off() { "off" } else { "on" }));
        for (dependency, condition) in after {
            keys.set(&format!("after.{dependency}"), text(condition.as_str()));
        }
        keys.set("boot.settle", duration(*settle));
        keys.set("boot.stop_grace", duration(*stop_grace));
        keys.set("policy.stable", duration(*stable));
        keys.set("policy.max_lost_per_pass", max_lost_per_pass.map(number));
        keys.restart(restart, settings.is_some_and(|settings| settings.limit_attempts));
        keys.timeouts(timeouts);
        keys.update(update);
        if let Some(settings) = settings {
            keys.timing(settings);
        }
        keys.hooks(hooks);
        if let Some(autoscale) = settings.and_then(|settings| settings.autoscale.as_ref()) {
            keys.autoscale(autoscale);
        }
        for (kind, probe) in probes.declared().filter(|(_, probe)| !probe.is_engine_health()) {
            let table = format!("policy.probes.{}", kind.as_str());
            keys.probe(&table, probe);
            if let Some(options) = settings.and_then(|settings| settings.probes.get(&kind)) {
                keys.probe_options(&table, options);
            }
        }
        let LivenessBudget { restarts, window } = probes.budget;
        keys.set("policy.probes.liveness_restarts", number(restarts));
        keys.set("policy.probes.liveness_window", duration(window));
        keys
    }

    fn set(&mut self, key: &str, value: impl Into<Option<Value>>) {
        if let Some(value) = value.into() {
            self.0.insert(key.to_owned(), Entry { value, is_default: false });
        }
    }

    fn set_with_default(&mut self, key: String, value: Value, default: &Value) {
        self.0.insert(key, Entry { is_default: value == *default, value });
    }

    fn table<'a>(&mut self, table: &str, pairs: impl Iterator<Item = (&'a String, &'a String)>) {
        for (name, value) in pairs {
            self.set(&member(table, name), Value::named(name, value));
        }
    }

    fn shape(&mut self, shape: &DesiredNodeShape) {
        let DesiredNodeShape { image, cpu_millis, memory_mib, disk_gib, gpus, labels: _ } = shape;
        self.set("shape.image", image.as_deref().map(image_name));
        let cpus = |millis: u32| text(&(f64::from(millis) / 1000.0).to_string());
        self.set("shape.cpus", cpu_millis.map(cpus));
        let memory = |mib: u32| match mib % 1024 {
            0 => text(&format!("{} GiB", mib / 1024)),
            _ => text(&format!("{mib} MiB")),
        };
        self.set("shape.memory", memory_mib.map(memory));
        self.set("shape.disk", disk_gib.map(|gib| text(&format!("{gib} GiB"))));
        self.set("shape.gpus", gpus.map(number));
    }

    fn code(&mut self, spec: &NodeSpec) {
        if let Some(source) = spec.source() {
            self.set("boot.source", text(&source.dir));
            self.set("boot.setup_env", list(&source.setup_env));
            if let Some(install) = &source.install {
                self.set("boot.install.command", list(&install.command));
                self.set("boot.install.inputs", list(&install.inputs));
                self.set("boot.install.creates", list(&install.creates));
            }
            self.set(SNAPSHOT, source.snapshot.map(|id| Value::Literal(format!("{id:.12}"))));
            self.set("boot.setup", (!source.setup.is_empty()).then_some(Value::List(source.setup)));
        }
        if let Some((_, id)) = spec.unpushed_image().and_then(|image| image.rsplit_once(':')) {
            self.0.remove("shape.image");
            self.set("image id", Value::Literal(format!("{id:.12}")));
        } else if spec.is_unbuilt() {
            self.0.remove("shape.image");
        }
    }

    fn boot(&mut self, boot: &BootSpec) {
        let BootSpec { command, env, secret_env, workdir, ports, verify } = boot;
        self.set("boot.command", list(command));
        self.table("boot.env", env.iter());
        for (name, source) in secret_env {
            self.set(&member("boot.secret_env", name), Value::Reference(source.clone()));
        }
        self.set("boot.workdir", workdir.as_deref().map(text));
        self.set("boot.ports", list(ports));
        for (index, check) in verify.iter().enumerate() {
            self.set(&format!("boot.verify[{index}].command"), list(&check.argv));
            self.set(&format!("boot.verify[{index}].timeout"), duration(check.timeout));
        }
    }

    fn restart(&mut self, restart: &RestartPolicy, limit_attempts: bool) {
        let RestartPolicy { attempts, initial, cap, jitter_percent } = *restart;
        // Writing the default number of attempts differs from leaving it out: it sets a limit.
        let is_set = limit_attempts || attempts != RestartPolicy::default().attempts;
        self.set("policy.restart.attempts", is_set.then(|| number(attempts)));
        self.set("policy.restart.initial", duration(initial));
        self.set("policy.restart.cap", duration(cap));
        self.set("policy.restart.jitter", number(jitter_percent));
    }

    fn timeouts(&mut self, timeouts: &Timeouts) {
        let Timeouts { create, endpoint, bootstrap, cancel, destroy } = *timeouts;
        self.set("policy.timeouts.create", duration(create));
        self.set("policy.timeouts.endpoint", duration(endpoint));
        self.set("policy.timeouts.bootstrap", duration(bootstrap));
        self.set("policy.timeouts.cancel", duration(cancel));
        self.set("policy.timeouts.destroy", duration(destroy));
    }

    fn update(&mut self, update: &UpdatePolicy) {
        let UpdatePolicy {
            mode,
            max_surge,
            max_unavailable,
            progress_deadline,
            observation,
            on_failure,
        } = *update;
        let amount = |amount| match amount {
            Amount::Nodes(nodes) => number(nodes),
            Amount::Percent(percent) => text(&format!("{percent}%")),
        };
        let mode = match mode {
            UpdateMode::Rolling => "rolling",
            UpdateMode::Recreate => "recreate",
        };
        let on_failure = match on_failure {
            OnFailure::Rollback => "rollback",
            OnFailure::Hold => "hold",
        };
        self.set("policy.update.mode", text(mode));
        self.set("policy.update.max_surge", amount(max_surge));
        self.set("policy.update.max_unavailable", amount(max_unavailable));
        self.set("policy.update.progress_deadline", duration(progress_deadline));
        self.set("policy.update.observation", duration(observation));
        self.set("policy.update.on_failure", text(on_failure));
    }

    fn timing(&mut self, settings: &GroupSettings) {
        self.set("time_limit", settings.time_limit.map(duration));
        self.set("idle_limit", settings.job.idle_limit.map(duration));
        self.set("at_once", settings.job.at_once.map(number));
        let inputs: Vec<_> = settings.job.inputs.iter().map(|input| input.from.as_str()).collect();
        self.set("inputs", (!inputs.is_empty()).then(|| text(&inputs.join(", "))));
        for name in settings.trials.iter().take(1).flat_map(|trial| trial.values.keys()) {
            let trials = settings.trials.iter().filter(|trial| !trial.is_dropped);
            let mut values: Vec<_> =
                trials.filter_map(|trial| trial.values.get(name).cloned()).collect();
            values.sort();
            values.dedup();

            let shown: Vec<_> = values.iter().map(|value| shown_value(name, value)).collect();
            let shown = Box::new(text(&shown.join(", ")));
            self.set(&format!("matrix.{name}"), Value::Masked { raw: values.join(", "), shown });
        }
        self.set("release_after", settings.job.release_after.map(duration));
        if let Some(outputs) = &settings.job.outputs {
            self.set("outputs.from", text(&outputs.from));
            self.set("outputs.to", text(&outputs.to));
            self.set("outputs.every", outputs.every.map(duration));
            self.set("outputs.keep", outputs.keep.map(number));
            self.set("outputs.mirror", outputs.mirror.then(|| text("true")));
            self.set("outputs.shared", outputs.shared.then(|| text("true")));
        }
        self.set("policy.update.canary", settings.canary.map(number));
        self.set(
            "policy.update.max_errors",
            settings.max_errors.map(|limit| text(&limit.to_string())),
        );
        self.set("policy.update.judge_for", settings.judge_for.map(duration));
        let Some(schedule) = &settings.schedule else { return };
        self.set("schedule", text(schedule.pattern()));
        let zone = schedule.cron.as_ref().map_or(Cron::UTC, |cron| &cron.timezone);
        self.set_with_default("timezone".to_owned(), text(zone), &text(Cron::UTC));
        let (overlap, default) = (schedule.overlap.as_str(), Overlap::default().as_str());
        self.set_with_default("overlap".to_owned(), text(overlap), &text(default));
    }

    fn autoscale(&mut self, Autoscale { min, max, target, command, down_after }: &Autoscale) {
        self.set("autoscale.min", number(*min));
        self.set("autoscale.max", number(*max));
        self.set("autoscale.command", command.as_deref().and_then(list));
        self.set(
            if command.is_some() { "autoscale.target" } else { "autoscale.connections" },
            number(*target),
        );
        let default = duration(Autoscale::DOWN_AFTER);
        self.set_with_default("autoscale.down_after".to_owned(), duration(*down_after), &default);
    }

    fn hooks(&mut self, hooks: &Hooks) {
        for (point, Hook { argv, timeout }) in hooks.declared() {
            let table = format!("policy.hooks.{}", point.as_str().replace('-', "_"));
            self.set(&format!("{table}.command"), list(argv));
            let default = duration(limits::HOOK_TIMEOUT);
            self.set_with_default(format!("{table}.timeout"), duration(*timeout), &default);
        }
    }

    fn probe(&mut self, table: &str, probe: &Probe) {
        let Probe { check, initial_delay, interval, timeout, successes, failures } = probe;
        let port_value = |port: &str| port.parse().map_or_else(|_name| text(port), number);
        match check {
            ProbeCheck::Exec { argv } => self.set(&format!("{table}.exec"), list(argv)),
            ProbeCheck::Http { port, path } => {
                self.set(&format!("{table}.http"), text(path));
                self.set(&format!("{table}.port"), port_value(port));
            }
            ProbeCheck::Tcp { port } => self.set(&format!("{table}.tcp"), port_value(port)),
        }
        let default = Probe::new(check.clone());
        for (key, value, default) in [
            ("initial_delay", duration(*initial_delay), duration(default.initial_delay)),
            ("interval", duration(*interval), duration(default.interval)),
            ("timeout", duration(*timeout), duration(default.timeout)),
            ("successes", number(*successes), number(default.successes)),
            ("failures", number(*failures), number(default.failures)),
        ] {
            self.set_with_default(format!("{table}.{key}"), value, &default);
        }
    }

    fn probe_options(&mut self, table: &str, options: &ProbeOptions) {
        self.set(&format!("{table}.host"), options.host.as_deref().map(text));
        self.set(&format!("{table}.scheme"), options.https.then(|| text("https")));
        self.table(&format!("{table}.headers"), options.headers.iter());
        let range = |(first, last): &(u16, u16)| {
            if first == last { first.to_string() } else { format!("\"{first}-{last}\"") }
        };
        let ranges: Vec<_> = options.statuses.iter().map(range).collect();
        if !ranges.is_empty() {
            let statuses = Value::Literal(format!("[{}]", ranges.join(", ")));
            self.set(&format!("{table}.statuses"), statuses);
        }
    }
}

/// The key of `name` in `table`, quoted if TOML requires it.
fn member(table: &str, name: &str) -> String {
    let is_bare = name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '_' | '-'));
    if is_bare { format!("{table}.{name}") } else { format!("{table}.{}", quoted(name)) }
}

/// Redaction would take the tag of `auth-server:2` for a credential. An image name has none,
/// unless it is a URL.
fn image_name(name: &str) -> Value {
    if name.contains("://") { text(name) } else { Value::Literal(quoted(name)) }
}

fn text(text: &str) -> Value {
    Value::Text(text.to_owned())
}

fn number(number: u32) -> Value {
    Value::Literal(number.to_string())
}

pub(super) fn duration(length: Millis) -> Value {
    text(&quantity::show(length))
}

fn list(items: &[String]) -> Option<Value> {
    (!items.is_empty()).then(|| Value::List(items.to_vec()))
}
