using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;

namespace RaftKv.Cli.Settings;

/// <summary>Asks one DNS server for the PTR records of an address.</summary>
internal static class DnsPtrQuery
{
    /// <summary>Returns the names. The list is empty if the server has no record, does not respond in time, or sends a malformed response.</summary>
    public static IReadOnlyList<string> Resolve(IPEndPoint server, IPAddress address, TimeSpan timeout)
    {
        using DnsResolver resolver = new(new DnsResolverOptions { Servers = [server] });
        using CancellationTokenSource deadline = new(timeout, TimeProvider.System);
        try
        {
            // The synchronous method has no timeout, and would delay a handshake by 9 seconds for each unreachable server.
            DnsResult<PtrRecord> result = resolver.ResolvePtrAsync(address, deadline.Token).GetAwaiter().GetResult();
            // The resolver decodes international names, but certificates list them in Punycode.
            return [.. result.Records.Select(record => Ascii.IsValid(record.Name) ? record.Name : new IdnMapping().GetAscii(record.Name))];
        }
        catch (Exception e) when (
            e is SocketException or IOException or InvalidDataException or ArgumentException or TimeoutException or OperationCanceledException)
        {
            // Without a name, the caller rejects the certificate and logs the reason.
            return [];
        }
    }
}
