// The SCRAM users, and the dialogs that set a password and delete a user.
import { useState } from "preact/hooks";
import { send } from "../api/client";
import type { PasswordChange, User, UserList } from "../api/schema";
import { visible } from "../format/text";
import { withQuery } from "../state/route";
import { Button, Field, Select } from "../ui/controls";
import { FormDialog } from "../ui/Dialog";
import { Note } from "../ui/panels";
import type { Column } from "../ui/Table";
import { Text } from "../ui/Text";
import { List, useList } from "./List";

const MECHANISMS = { "SCRAM-SHA-512": "SCRAM-SHA-512", "SCRAM-SHA-256": "SCRAM-SHA-256" };
const COLUMNS: Column<User>[] = [
  { title: "Name", kind: "name", cell: ({ name }) => <Text value={name} /> },
  { title: "Mechanisms", cell: ({ mechanisms }) => mechanisms.join(", ") },
  {
    title: "Access",
    cell: ({ name }) => <a href={withQuery("#/security/acls", { search: `User:${name}` })}>Show ACLs</a>,
  },
];

export function Users() {
  const resource = useList<UserList>("users");
  const [editing, setEditing] = useState<{ user?: User }>();
  const [deleting, setDeleting] = useState<User>();
  return (
    <>
      <List
        noun="users"
        resource={resource}
        rows={resource.data?.users}
        columns={COLUMNS}
        add={{ label: "Create user", needs: "Alter on the cluster", onClick: () => setEditing({}) }}
        actions={(user) => (
          <>
            <Button
              kind="quiet"
              label={`Change password of ${visible(user.name)}`}
              onClick={() => setEditing({ user })}
            >
              Change password
            </Button>
            <Button kind="quiet" label={`Delete ${visible(user.name)}`} onClick={() => setDeleting(user)}>
              Delete
            </Button>
          </>
        )}
      >
        These are the users of SCRAM. Those of PLAIN, tokens and certificates are managed outside the cluster.
      </List>
      {editing && <SetPassword {...editing} onClose={() => setEditing(undefined)} />}
      {deleting && <DeleteUser name={deleting.name} onClose={() => setDeleting(undefined)} />}
    </>
  );
}

function SetPassword({ user, onClose }: { user?: User; onClose: () => void }) {
  const [typed, setTyped] = useState("");
  const [password, setPassword] = useState("");
  const [repeated, setRepeated] = useState("");
  const [mechanism, setMechanism] = useState("");
  const name = user?.name ?? typed.trim();
  const kept = user?.mechanisms.find((each) => mechanism && each !== mechanism);
  const save = async () => {
    const { changed } = await send<PasswordChange>("PUT", "users", {
      name,
      password,
      mechanism: mechanism || null,
      must_be_new: !user,
    });
    return `Set the password of ${name} for ${changed.join(" and ")}.`;
  };
  const secret = { type: "password", autocomplete: "new-password", required: true } as const;
  return (
    <FormDialog
      title={user ? `Change the password of ${visible(name)}` : "Create a user"}
      action={user ? "Change" : "Create"}
      isDisabled={password !== repeated}
      onSubmit={save}
      onClose={onClose}
    >
      {!user && <Field label="Name" required value={typed} onValue={setTyped} />}
      <div class="pair">
        <Field label="Password" {...secret} value={password} onValue={setPassword} />
        <Field
          label="Repeat the password"
          {...secret}
          hint={repeated && repeated !== password ? "The passwords differ." : undefined}
          value={repeated}
          onValue={setRepeated}
        />
      </div>
      <Select
        label="Mechanism"
        options={{ "": user ? "All that the user has" : "The strongest that is enabled", ...MECHANISMS }}
        value={mechanism}
        onValue={setMechanism}
      />
      {kept && <Note tone="warning">The old password will still work with {kept}.</Note>}
      {user && !kept && (
        <Note tone="info">The user's console sessions end. Clients need the new password at their next login.</Note>
      )}
      {!isSecureContext && (
        <Note tone="warning">This connection is not encrypted, so others may read the password.</Note>
      )}
    </FormDialog>
  );
}

function DeleteUser({ name, onClose }: { name: string; onClose: () => void }) {
  const remove = async () => {
    await send("DELETE", withQuery("users", { name }));
    return `Deleted ${name}.`;
  };
  return (
    <FormDialog title={`Delete ${visible(name)}`} action="Delete" isDangerous onSubmit={remove} onClose={onClose}>
      <p>
        The user can no longer log in. Its ACLs and quotas stay, and apply to a new user with this name. To stop clients
        that are still connected, delete the ACLs too.
      </p>
    </FormDialog>
  );
}
