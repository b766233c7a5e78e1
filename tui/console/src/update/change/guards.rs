//! Checks whether changes are currently allowed.

use crate::model::Model;

/// Returns true if changes are allowed. Otherwise shows the reason in the footer.
pub(crate) fn may_edit(model: &mut Model) -> bool {
    if model.options.read_only {
        model.flash("this console is read-only; to make changes, drop --read-only, or add --write to --attach");
    } else if model.past.is_some() {
        let key = model.keys("Esc");
        model.flash(format!("cannot make changes while viewing history; press {key} to return"));
    } else if !model.is_connected() {
        model.flash("not connected to the driver; changes are disabled and the draft is kept");
    } else {
        return true;
    }
    false
}
