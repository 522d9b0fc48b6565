// @ts-check
// Appends events for Hearsay. `events.rs` defines the format.
const { appendFileSync } = require("fs");

const MESSAGE_CHARS_MAX = 4000;
const file = `${process.env.HEARSAY_RESULTS}/events`;
const now = Date.now;

/** @type {(text: string) => string} Shortens a text, and replaces unpaired surrogates. */
const clean = (text) => Buffer.from(String(text).slice(0, MESSAGE_CHARS_MAX)).toString();

/** @type {(event: string, name?: string, message?: string) => void} */
module.exports = (event, name = "", message = "") => {
  try {
    appendFileSync(file, JSON.stringify({ event, name: clean(name), message: clean(message), time: now() / 1000 }) + "\n");
  } catch {
    // The directory is removed when the main process has ended.
  }
};
