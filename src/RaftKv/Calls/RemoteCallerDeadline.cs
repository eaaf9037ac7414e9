using RaftKv.Node.Limits;

namespace RaftKv.Calls;

/// <summary>Refuses a server's waiting write before its client gives up, so that the client learns that nothing was changed.</summary>
/// <param name="deadline">The client's deadline, in UTC.</param>
/// <param name="time">The server's clock. The member's own timers must not carry one timer for each waiter.</param>
internal sealed class RemoteCallerDeadline(DateTime deadline, TimeProvider time)
{
    // The rest of the time is for a write that is admitted at the last moment.
    private const double WaitFractionMax = 2.0 / 3;

    private static readonly AsyncLocal<RemoteCallerDeadline?> _current = new();

    private TimeSpan WaitMax => (deadline - time.GetUtcNow().UtcDateTime) * WaitFractionMax;

    /// <summary>Waits until a write is admitted. A release waits as long as its client does, because others may depend on it.</summary>
    public static ValueTask<AdmissionTicket> EnterAsync(WriteQueues queues, AdmissionQueue queue, in AdmissionRequest request) =>
        request.Kind != AdmissionKind.Release && _current.Value is { } caller && caller.WaitMax < queues.Timeout.Duration
            ? caller.EnterInTimeAsync(queue, request, request.CallerToken)
            : queue.EnterAsync(request, request.CallerToken);

    /// <summary>Applies this deadline to the writes of the calling <c>async</c> method.</summary>
    public void ApplyToCurrentCall() => _current.Value = this;

    private async ValueTask<AdmissionTicket> EnterInTimeAsync(AdmissionQueue queue, AdmissionRequest request, CancellationToken cancellationToken)
    {
        using CancellationTokenSource limit = new(TimeSpan.FromTicks(Math.Max(0, WaitMax.Ticks)), time);
        using CancellationTokenSource linkedSource = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, limit.Token);
        try
        {
            return await queue.EnterAsync(request, linkedSource.Token).InPlace();
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw queue.Refuse("The write could not finish before its client's deadline.");
        }
    }
}
