using Grpc.Core;
using RaftKv.Node.Limits;

namespace RaftKv.Client.Calls;

/// <summary>A call that has a part of the client's window. If its caller cancels a sent write, the part stays in use until the response.</summary>
/// <remarks>A sent write loads the cluster whether or not its caller waits. Callers that give up would otherwise send without limit.</remarks>
/// <param name="Ticket">The part of the window.</param>
/// <param name="Time">The client's clock.</param>
/// <param name="CallerToken">The caller's token.</param>
internal readonly record struct AdmittedCall(AdmissionTicket Ticket, TimeProvider Time, CancellationToken CallerToken) : IDisposable
{
    /// <summary>Sends a write as a gRPC call of its own.</summary>
    public Task<TResponse> SendAsync<TRequest, TResponse>(
        Func<TRequest, CallOptions, AsyncUnaryCall<TResponse>> method, TRequest request, CallAttempt attempt) =>
        CallerToken.CanBeCanceled ? SendCancelableAsync(method, request, attempt) : method(request, attempt.Options).ResponseAsync;

    /// <summary>Keeps the ticket until an abandoned attempt has its response or times out. Call it before disposing of this call.</summary>
    /// <param name="response">Succeeds if the server has applied the write.</param>
    /// <param name="attempt">The attempt.</param>
    /// <param name="abortSource">Ends the attempt's gRPC call, if it has its own.</param>
    public async Task KeepTicketAsync(Task response, CallAttempt attempt, CancellationTokenSource? abortSource = null)
    {
        AmbientContext.Clear();
        // This succeeds, because the caller is still an owner.
        _ = Ticket.TryAddOwner();
        using (Ticket)
        {
            await response.WaitAsync(attempt.RemainingTime(Time), Time, CancellationToken.None)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (response.IsCompletedSuccessfully)
                Ticket.HasResponse = true;
            // Without a backoff, abandoned writes to a hung endpoint would fill the window again and again.
            else if (!response.IsCompleted)
                attempt.Endpoint.StartBackoff("The server did not respond before the deadline.", attempt.StartedAt);
        }
        AbortIfPending(response, abortSource);
        // Observe the failure, which no caller is left to receive.
        await response.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    public void Dispose() => Ticket.Dispose();

    private async Task<TResponse> SendCancelableAsync<TRequest, TResponse>(
        Func<TRequest, CallOptions, AsyncUnaryCall<TResponse>> method, TRequest request, CallAttempt attempt)
    {
        CallerToken.ThrowIfCancellationRequested();
        CancellationTokenSource abortSource = new();
        Task<TResponse> response = method(request, attempt.Options.WithCancellationToken(abortSource.Token)).ResponseAsync;
        await ((Task)response).WaitAsync(attempt.Options.CancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!response.IsCompleted && CallerToken.IsCancellationRequested)
        {
            _ = KeepTicketAsync(response, attempt, abortSource);
            throw new OperationCanceledException(CallerToken);
        }
        AbortIfPending(response, abortSource);
        return await response.ConfigureAwait(false);
    }

    private static void AbortIfPending(Task response, CancellationTokenSource? abortSource)
    {
        if (!response.IsCompleted)
            abortSource?.Cancel();
        abortSource?.Dispose();
    }
}
