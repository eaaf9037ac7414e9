using System.Net;

namespace RaftKv.Node.Transport;

/// <summary>Calls the application's <see cref="IConnectionProvider"/>, and stops waiting on cancellation even if the provider ignores it.</summary>
internal static class ProvidedConnections
{
    /// <exception cref="OperationCanceledException">The token was cancelled.</exception>
    /// <exception cref="IOException">The provider failed.</exception>
    public static Connection Dial(IConnectionProvider provider, EndPoint address, Action accepted, CancellationToken token) =>
        Wait(() => provider.DialAsync(address, accepted, token), address, token);

    /// <inheritdoc cref="Dial"/>
    public static Connection Accept(IConnectionProvider provider, CancellationToken token) => Wait(() => provider.AcceptAsync(token), null, token);

    private static Connection Wait(Func<ValueTask<MemberConnection>> open, EndPoint? dialed, CancellationToken token)
    {
        Task<Connection> opening = Task.Run(
            async () =>
            {
                MemberConnection given = await open().ConfigureAwait(false)
                    ?? throw new IOException("The connection provider returned null instead of a stream.");
                return new Connection(new ProvidedStream(given.Stream), given.RemoteAddress ?? dialed, given.OwnAddress);
            },
            CancellationToken.None);
        try
        {
            opening.Wait(token);
            return opening.Result;
        }
        catch (AggregateException e)
        {
            token.ThrowIfCancellationRequested();
            throw new IOException(e.InnerException!.Message, e.InnerException);
        }
        catch (OperationCanceledException)
        {
            opening.ContinueWith(Discard, CancellationToken.None, TaskContinuationOptions.None, TaskScheduler.Default);
            throw;
        }
    }

    private static void Discard(Task<Connection> late)
    {
        if (late.Exception is null && !late.IsCanceled)
            late.Result.Dispose();
    }
}
