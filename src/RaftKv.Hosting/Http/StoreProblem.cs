using Microsoft.AspNetCore.Http;

namespace RaftKv.Hosting.Http;

/// <summary>What an HTTP client is told about a failed call. It omits the exception's message, which can name keys and hosts.</summary>
/// <param name="Status">The HTTP status.</param>
/// <param name="Detail">What happened, and what the client can do.</param>
/// <param name="Error">The name of the reason.</param>
/// <param name="Outcome">Whether the call wrote.</param>
internal sealed record StoreProblem(int Status, string Detail, string Error, WriteOutcome Outcome = WriteOutcome.NotApplied)
{
    private const string TooLarge = "The request is too large for the store.";

    /// <summary>Returns null for an exception that does not come from the store.</summary>
    public static StoreProblem? Of(Exception exception) => exception switch
    {
        RaftKvException failure => Of(failure),
        InvalidRequestException { Error: RequestError.RequestTooLarge or RequestError.TooManyOperations } invalid =>
            new(StatusCodes.Status413PayloadTooLarge, TooLarge, invalid.Error.ToString()),
        InvalidRequestException invalid => new(StatusCodes.Status400BadRequest, "The request is not valid for the store.", invalid.Error.ToString()),
        FutureRevisionException => new(StatusCodes.Status400BadRequest, "The revision does not exist yet.", "FutureRevision"),
        CompactedException => new(StatusCodes.Status410Gone, "The revision is no longer available. Read the current state.", "Compacted"),
        _ => null,
    };

    private static StoreProblem Of(RaftKvException failure)
    {
        (int status, string detail) = failure switch
        {
            { Outcome: WriteOutcome.Applied } =>
                (StatusCodes.Status500InternalServerError, "The write was applied, but its result is not available. Do not repeat it."),
            // Through a client, the outcome of this error is unknown. The lack of space is still what the caller must act on.
            { Error: RaftKvError.NoSpace } => (StatusCodes.Status507InsufficientStorage, "The store is full."),
            { Outcome: WriteOutcome.Unknown } =>
                (StatusCodes.Status504GatewayTimeout, "The write may have been applied. Repeat it only if it is idempotent or conditional."),
            { Error: RaftKvError.TooLarge } => (StatusCodes.Status413PayloadTooLarge, TooLarge),
            { Error: RaftKvError.KeyNotFound or RaftKvError.LeaseTaken } =>
                (StatusCodes.Status409Conflict, "The request conflicts with the state of the store."),
            _ when CanRetryHelp(failure) => (StatusCodes.Status503ServiceUnavailable, "The store could not serve the call. Retry after a pause."),
            _ => (StatusCodes.Status500InternalServerError, "The store has refused the call. A retry cannot help."),
        };
        return new StoreProblem(status, detail, failure.Error.ToString(), failure.Outcome);
    }

    // A retry can reach another replica, so this includes a member that has stopped. After a lost lock, a retry acquires it again.
    private static bool CanRetryHelp(RaftKvException failure) => TransientFailureClassifier.IsTransient(failure)
        || TransientFailureClassifier.IsStoreClosed(failure) || failure.Error is RaftKvError.NotLeader or RaftKvError.Witness;
}
