import { render } from "preact";
import { connect } from "./api/connection";
import { takeRelayKey } from "./api/credentials";
import { App } from "./frame/app";
import { listenToAddress } from "./lib/route";
import { listenToShortcuts } from "./lib/shortcuts";

takeRelayKey();
addEventListener("hashchange", () => takeRelayKey() && location.reload());
listenToAddress();
listenToShortcuts();
render(<App />, document.getElementById("app")!);
void connect();
