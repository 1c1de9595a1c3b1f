import { html, render } from "htm/preact"
import { DashboardApp } from "./app.ts"

render(html`<${DashboardApp} />`, document.body)
