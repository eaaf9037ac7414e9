using System.Net;
using System.Net.Sockets;

namespace RaftKv.Client.Connections;

/// <summary>Connects to a server. If an address does not respond quickly, the next one is tried in parallel (RFC 8305).</summary>
internal static class ParallelSocketDialer
{
    private static readonly TimeSpan AttemptDelay = TimeSpan.FromSeconds(0.25);

    /// <exception cref="SocketException">All addresses failed, or there are none.</exception>
    public static async Task<Socket> DialAsync(IPAddress[] addresses, int port, CancellationToken cancellationToken)
    {
        using CancellationTokenSource cancellation = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        List<Task<Socket>> attempts = [];
        try
        {
            for (int next = 0; next < addresses.Length || attempts.Count > 0;)
            {
                cancellationToken.ThrowIfCancellationRequested();
                if (next < addresses.Length)
                    attempts.Add(ConnectAsync(new IPEndPoint(addresses[next++], port), cancellation.Token));
                Task delay = Task.Delay(next < addresses.Length ? AttemptDelay : Timeout.InfiniteTimeSpan, TimeProvider.System, cancellation.Token);
                if (await Task.WhenAny([.. attempts, delay]).ConfigureAwait(false) is not Task<Socket> completed || !attempts.Remove(completed))
                    continue;
                if (completed.Exception is null || (attempts.Count == 0 && next == addresses.Length))
                    return await completed.ConfigureAwait(false);
            }
            throw new SocketException((int)SocketError.HostNotFound);
        }
        finally
        {
            await cancellation.CancelAsync().ConfigureAwait(false);
            foreach (Task<Socket> leftover in attempts)
            {
                await ((Task)leftover).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                if (leftover.IsCompletedSuccessfully)
                    leftover.Result.Dispose();
            }
        }
    }

    private static async Task<Socket> ConnectAsync(IPEndPoint endPoint, CancellationToken cancellationToken)
    {
        Socket socket = new(endPoint.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await socket.ConnectAsync(endPoint, cancellationToken).ConfigureAwait(false);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}
