import type { Overview } from "../api/types.js";
import { links } from "../lib/route.js";
import { count, plural } from "../lib/text.js";
import { MigrationLink, PhaseBadge, Section, Table } from "./basics.js";

export function ErrorsByMigration({ errors: { total, migrations, worst } }: { errors: Overview["errors"] }) {
  if (!total && migrations === 0) return null;
  const most = worst[0]?.client_errors ?? 1;
  return (
    <Section title="Errors by migration" note="in the last minute">
      {migrations > 0 && (
        <Table label="Errors by migration" columns={["Migration", "Phase", "#Errors", "Share"]}>
          {worst.map(({ name, phase, client_errors }) => (
            <tr key={name}>
              <th scope="row"><MigrationLink name={name} /></th>
              <td><PhaseBadge phase={phase} /></td>
              <td class="number">{count(client_errors)}</td>
              <td class="share"><span class="track"><span data-severity="trouble" style={{ width: `${100 * client_errors / most}%` }} /></span></td>
            </tr>
          ))}
        </Table>
      )}
      {total ? (
        <p>
          All clients got {plural(total, "error")}.{" "}
          <span class="quiet">This total includes tenants outside migrations. A request without a tenant counts for each migration of its table.</span>
        </p>
      ) : null}
      {migrations > worst.length && <p><a href={links.overview({ sort: "errors" })}>Show all {count(migrations)} migrations with errors</a></p>}
    </Section>
  );
}
