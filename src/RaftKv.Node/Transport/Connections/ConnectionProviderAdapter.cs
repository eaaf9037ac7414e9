using System.Net;

namespace RaftKv.Node.Transport;

/// <summary>Calls the application's <see cref="IConnectionProvider"/>, and stops waiting on cancellation even if the provider ignores it.</summary>
internal static class ConnectionProviderAdapter
{
    /// <exception cref="OperationCanceledException">The token was cancelled.</exception>
    /// <exception cref="IOException">The provider failed.</exception>
    public static PeerConnection Dial(IConnectionProvider provider, EndPoint address, Action onAccepted, CancellationToken token) =>
        WaitForConnection(() => provider.DialAsync(address, onAccepted, token), address, token);

    /// <inheritdoc cref="Dial"/>
    public static PeerConnection Accept(IConnectionProvider provider, CancellationToken token) =>
        WaitForConnection(() => provider.AcceptAsync(token), null, token);

    private static PeerConnection WaitForConnection(
        Func<ValueTask<MemberConnection>> openConnection, EndPoint? dialedAddress, CancellationToken token)
    {
        Task<PeerConnection> openTask = Task.Run(
            async () =>
            {
                MemberConnection providedConnection = await openConnection().ConfigureAwait(false)
                    ?? throw new IOException("The connection provider returned null instead of a stream.");
                return new PeerConnection(
                    new CustomConnectionStream(providedConnection.Stream), providedConnection.RemoteAddress ?? dialedAddress,
                    providedConnection.OwnAddress);
            },
            CancellationToken.None);
        try
        {
            openTask.Wait(token);
            return openTask.Result;
        }
        catch (AggregateException e)
        {
            token.ThrowIfCancellationRequested();
            throw new IOException(e.InnerException!.Message, e.InnerException);
        }
        catch (OperationCanceledException)
        {
            openTask.ContinueWith(DisposeAbandonedConnection, CancellationToken.None, TaskContinuationOptions.None, TaskScheduler.Default);
            throw;
        }
    }

    private static void DisposeAbandonedConnection(Task<PeerConnection> abandonedOpenTask)
    {
        if (abandonedOpenTask.Exception is null && !abandonedOpenTask.IsCanceled)
            abandonedOpenTask.Result.Dispose();
    }
}
