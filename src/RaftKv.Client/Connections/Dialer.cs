using System.Net;
using System.Net.Sockets;

namespace RaftKv.Client.Connections;

/// <summary>Connects to a server. If an address does not respond quickly, the next one is tried in parallel (RFC 8305).</summary>
internal static class Dialer
{
    private static readonly TimeSpan AttemptDelay = TimeSpan.FromSeconds(0.25);

    /// <exception cref="SocketException">All addresses failed, or there are none.</exception>
    public static async Task<Socket> DialAsync(IPAddress[] addresses, int port, CancellationToken cancellationToken)
    {
        using CancellationTokenSource ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        List<Task<Socket>> begun = [];
        try
        {
            for (int next = 0; next < addresses.Length || begun.Count > 0;)
            {
                cancellationToken.ThrowIfCancellationRequested();
                if (next < addresses.Length)
                    begun.Add(ConnectAsync(new IPEndPoint(addresses[next++], port), ending.Token));
                Task due = Task.Delay(next < addresses.Length ? AttemptDelay : Timeout.InfiniteTimeSpan, TimeProvider.System, ending.Token);
                if (await Task.WhenAny([.. begun, due]).ConfigureAwait(false) is not Task<Socket> ended || !begun.Remove(ended))
                    continue;
                if (ended.Exception is null || (begun.Count == 0 && next == addresses.Length))
                    return await ended.ConfigureAwait(false);
            }
            throw new SocketException((int)SocketError.HostNotFound);
        }
        finally
        {
            await ending.CancelAsync().ConfigureAwait(false);
            foreach (Task<Socket> late in begun)
            {
                await ((Task)late).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                if (late.IsCompletedSuccessfully)
                    late.Result.Dispose();
            }
        }
    }

    private static async Task<Socket> ConnectAsync(IPEndPoint place, CancellationToken cancellationToken)
    {
        Socket socket = new(place.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await socket.ConnectAsync(place, cancellationToken).ConfigureAwait(false);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}
