/** The HTML document around every page. */
export const metadata = { title: 'Durable orders' };

export default function Layout({ children }) {
  return (
    <html lang="en">
      <body style={{ font: '1rem/2 system-ui', maxWidth: '40rem', margin: 'auto', padding: 16 }}>
        {children}
      </body>
    </html>
  );
}
