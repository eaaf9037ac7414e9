using System.Diagnostics;

namespace RaftKv.Hosting.Running;

/// <summary>How an attempt has ended. The manual has the rules, in a table of docs/using/queues.md.</summary>
/// <param name="Failure">Null if the work is completed.</param>
/// <param name="Counts">Whether the failure is the work's own. Otherwise the attempt was interrupted, and must leave no trace.</param>
/// <param name="Reason">The text to store for a failure that counts.</param>
internal readonly record struct AttemptOutcome(Exception? Failure, bool Counts = false, string? Reason = null)
{
    private const int MessageLengthMax = 500;

    // Two such parts and a trace ID fit into the 500 characters that are stored.
    private const int PartLengthMax = 215;

    /// <summary>The failure, unless it only shows that the code has honored its token.</summary>
    public Exception? FailureToLog => Failure is OperationCanceledException && !Counts ? null : Failure;

    /// <param name="failure">The exception.</param>
    /// <param name="span">The attempt's span.</param>
    /// <param name="addsRootCause">Whether to describe the innermost exception too. The trace then leads to those in between.</param>
    public static AttemptOutcome Failed(Exception failure, Activity? span, bool addsRootCause = true)
    {
        if (!addsRootCause || failure.InnerException is null)
            return new(failure, Counts: true, FailureText.Describe(failure, MessageLengthMax));
        string traceText = span is null ? "" : $" Trace ID: {span.TraceId}";
        string rootCause = FailureText.Describe(CausesOf(failure).Last(), PartLengthMax);
        return new(failure, Counts: true, $"{FailureText.Describe(failure, PartLengthMax)} Root cause: {rootCause}{traceText}");
    }

    /// <summary>An exception and its inner exceptions, outermost first.</summary>
    public static IEnumerable<Exception> CausesOf(Exception failure)
    {
        for (Exception? cause = failure; cause is not null; cause = cause.InnerException)
            yield return cause;
    }
}
