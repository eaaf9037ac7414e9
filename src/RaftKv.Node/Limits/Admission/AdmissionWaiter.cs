namespace RaftKv.Node.Limits;

/// <summary>A write that waits in an <see cref="AdmissionQueue"/>. Whoever removes it from the queue completes it.</summary>
internal sealed class AdmissionWaiter(AdmissionRequest request, long bytes, CancellationToken token) : ReusableTaskSource<AdmissionTicket>
{
    public long Bytes => bytes;

    public AdmissionRequest Request => request;

    public AdmissionKind Kind => request.Kind;

    /// <summary>The timestamp from which the call's deadline runs.</summary>
    public long StartedAt { get; set; }

    public bool MayOvertake => Kind == AdmissionKind.Ordinary && request.CallerToken.CanBeCanceled;

    /// <summary>Null until <see cref="AdmissionOrder"/> has needed the waiter's keys.</summary>
    public WriteConflictGraph.Write? Conflicts { get; set; }

    public CancellationTokenRegistration Registration { get; set; }

    public ValueTask<AdmissionTicket> Task => new(this, Version);

    public void Admit(AdmissionTicket ticket)
    {
        Registration.Unregister();
        // A token with many waiters is canceled long before its last callback runs.
        if (token.IsCancellationRequested)
        {
            ticket.Dispose();
            Cancel();
            return;
        }
        TrySucceed(ticket);
    }

    public void Refuse(RaftKvException reason)
    {
        Registration.Unregister();
        TryFail(reason);
    }

    public void Cancel() => TryFail(new TaskCanceledException(null, null, token));

    protected override void OnResultConsumed()
    {
        // Not pooled, because a cancellation callback may still refer to it.
    }
}
