/** Conclave's threads load its files by path, so it must stay out of the server's bundle. */
export default {
  serverExternalPackages: ['conclave'],
  // Otherwise Next.js takes the surrounding clone for the project's root.
  turbopack: { root: import.meta.dirname },
};
