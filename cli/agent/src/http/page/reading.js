// Keeps the content of a section up to date, if that content is not in the status and needs a request of its own.

const READ_PAUSE = 1_000;
const READ_TIMEOUT = 10_000;

class Reading {
  /** Why the latest read has failed, or null. */
  error = null;
  #section;
  #shownVersion;
  /** When the content was last known to be current; 0 if it never was. */
  #currentAt = 0;
  #nextReadAt = 0;
  #isReading = false;

  /** The section has a child of the class `failure`, for the error. */
  constructor(section) {
    this.#section = section;
  }

  /** Calls `read` unless the section shows this version. `read` fetches the content, and shows it. */
  refresh(version, read) {
    if (contact === "live" && !this.#isReading) {
      if (version === this.#shownVersion) this.#confirm();
      else if (Date.now() >= this.#nextReadAt) this.#read(version, read);
    }
    this.#showError();
  }

  /** Lets the next read start without a pause. */
  hurry() {
    this.#nextReadAt = 0;
  }

  #confirm() {
    this.error = null;
    this.#currentAt = Date.now();
  }

  async #read(version, read) {
    this.#isReading = true;
    try {
      await read();
      this.#shownVersion = version;
      this.#confirm();
    } catch (error) {
      this.error = error;
      if (error.code === 401) loseContact(error);
    }
    this.#isReading = false;
    this.#nextReadAt = Date.now() + READ_PAUSE;
    show();
  }

  #showError() {
    const age = this.#currentAt ? ` It shows the state of ${duration(Date.now() - this.#currentAt)} ago.` : "";
    this.#section.classList.toggle("unread", Boolean(this.error));
    setProse(this.#section.querySelector(".failure"), this.error && `This section cannot be updated: ${this.error.message}.${age}`);
  }
}

async function readJson(route) {
  const response = await request(route, { signal: AbortSignal.timeout(READ_TIMEOUT) });
  return response.json().catch(() => {
    throw new RequestError("the answer is incomplete");
  });
}
