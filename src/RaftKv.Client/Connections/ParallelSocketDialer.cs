using System.Net;
using System.Net.Sockets;
using RaftKv.Node.Transport;

namespace RaftKv.Client.Connections;

/// <summary>Connects to a server. If an address does not respond quickly, the next one is tried in parallel (RFC 8305).</summary>
internal static class ParallelSocketDialer
{
    private static readonly TimeSpan DelayBeforeNextAddress = TimeSpan.FromSeconds(0.25);

    /// <exception cref="SocketException">All addresses failed, or there are none.</exception>
    public static async Task<Socket> DialAsync(IPAddress[] addresses, int port, CancellationToken cancellationToken)
    {
        using CancellationTokenSource cancellation = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        List<Task<Socket>> attempts = [];
        try
        {
            for (int nextIndex = 0; nextIndex < addresses.Length || attempts.Count > 0;)
            {
                cancellationToken.ThrowIfCancellationRequested();
                if (nextIndex < addresses.Length)
                    attempts.Add(ConnectAsync(new IPEndPoint(addresses[nextIndex++], port), cancellation.Token));
                Task delayTask = Task.Delay(
                    nextIndex < addresses.Length ? DelayBeforeNextAddress : Timeout.InfiniteTimeSpan, TimeProvider.System, cancellation.Token);
                if (await Task.WhenAny([.. attempts, delayTask]).ConfigureAwait(false) is not Task<Socket> completedAttempt
                    || !attempts.Remove(completedAttempt))
                    continue;
                if (completedAttempt.Exception is null || (attempts.Count == 0 && nextIndex == addresses.Length))
                    return await completedAttempt.ConfigureAwait(false);
            }
            throw new SocketException((int)SocketError.HostNotFound);
        }
        finally
        {
            await cancellation.CancelAsync().ConfigureAwait(false);
            foreach (Task<Socket> abandonedAttempt in attempts)
            {
                await ((Task)abandonedAttempt).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                if (abandonedAttempt.IsCompletedSuccessfully)
                    abandonedAttempt.Result.Dispose();
            }
        }
    }

    private static async Task<Socket> ConnectAsync(IPEndPoint endPoint, CancellationToken cancellationToken)
    {
        Socket socket = new(endPoint.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            LoopbackConnectTuning.Apply(socket, endPoint);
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
