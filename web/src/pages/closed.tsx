// The pages that replace the dashboard while the server gives no overview.

import { token } from "../api/client.js";
import type { Fleet } from "../api/types.js";
import { Dot } from "../components/basics.js";
import { FleetSection } from "../components/fleet.js";

export function LoginPage({ isRefused, onToken }: { isRefused: boolean; onToken: () => void }) {
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    token.set((new FormData(event.target as HTMLFormElement).get("token") as string).trim());
    onToken();
  };
  return (
    <form class="empty" onSubmit={submit}>
      <h1>Penumbra requires a token</h1>
      <label>Token of a viewer or an operator
        <input name="token" type="password" autocomplete="current-password" required pattern="[ -~]+" title="A token has only ASCII characters." />
      </label>
      {isRefused && token.get() && <p class="error" role="alert">The server refused the token.</p>}
      <button type="submit" class="main">Log in</button>
    </form>
  );
}

export function NoLeaderPage({ message, fleet }: { message: string; fleet: Fleet }) {
  return <>
    <h1 data-severity="trouble"><Dot severity="trouble" />The fleet has no leader</h1>
    <p role="alert">{message}</p>
    <FleetSection fleet={fleet} />
  </>;
}
