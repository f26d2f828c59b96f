// Users, ACLs and quotas, each on its own tab.
import { useSession } from "../state/session";
import { Empty, Page } from "../ui/panels";
import { Acls } from "./Acls";
import { Quotas } from "./Quotas";
import { Users } from "./Users";

const TABS = { users: "Users", acls: "ACLs", quotas: "Quotas" };

export function SecurityPage({ tab }: { tab?: string }) {
  const { cluster } = useSession();
  const shown = tab ?? (cluster?.may_describe ? "users" : "quotas");
  return (
    <Page title="Security" about="The logins, rights and limits of clients.">
      <nav class="tabs" aria-label="Security">
        {Object.entries(TABS).map(([key, title]) => (
          <a key={key} href={`#/security/${key}`} aria-current={key === shown ? "page" : undefined}>
            {title}
          </a>
        ))}
      </nav>
      <Tab tab={shown} />
    </Page>
  );
}

function Tab({ tab }: { tab: string }) {
  const { cluster } = useSession();
  switch (tab) {
    case "users":
      return cluster?.may_describe ? <Users /> : <Empty icon="lock" title="Users need Describe on the cluster" />;
    case "acls":
      return cluster?.may_describe ? <Acls /> : <Empty icon="lock" title="ACLs need Describe on the cluster" />;
    case "quotas":
      return cluster?.may_describe_quotas ? (
        <Quotas />
      ) : (
        <Empty icon="lock" title="Quotas need DescribeConfigs on the cluster" />
      );
    default:
      return <Empty icon="search" title="Security has no such tab" />;
  }
}
