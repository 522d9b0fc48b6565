// Scrolls each log excerpt to the first line of its violation.
for (const log of document.querySelectorAll(".logs pre")) {
  const center = () => { log.scrollTop = (log.querySelector(".bad")?.offsetTop ?? 0) - log.clientHeight / 2; };
  log.closest("details")?.addEventListener("toggle", center);
  center();
}
