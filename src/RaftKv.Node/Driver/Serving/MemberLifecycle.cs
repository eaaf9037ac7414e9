namespace RaftKv.Node.Driver.Serving;

/// <summary>How far a member's shutdown has come. Each step happens at most once, and any may be skipped.</summary>
internal sealed class MemberLifecycle
{
    /// <summary>When the application began to shut down, or null.</summary>
    public long? DrainStartTick { get; private set; }

    /// <summary>Whether the application has begun to shut down.</summary>
    public bool IsDraining => DrainStartTick is not null;

    /// <summary>Until when a draining member may wait, if its exit would cost the cluster its quorum.</summary>
    public long GracePeriodEndTick { get; private set; }

    /// <summary>When a draining member began to hand over its roles, or null.</summary>
    public long? HandoverStartTick { get; private set; }

    /// <summary>Whether the application no longer uses the member.</summary>
    public bool IsApplicationDrained { get; private set; }

    /// <summary>Whether a stop was requested, so that the layer above has nothing more to save.</summary>
    public bool IsStopRequested { get; private set; }

    /// <summary>Why the member has stopped, or null while it runs.</summary>
    public RaftKvException? StopReason { get; private set; }

    public void BeginDrain(long nowTick, long graceTicks) => (DrainStartTick, GracePeriodEndTick) = (nowTick, nowTick + graceTicks);

    public void BeginHandover(long nowTick) => HandoverStartTick = nowTick;

    public void EndDrain() => IsApplicationDrained = true;

    public void RequestStop() => (IsApplicationDrained, IsStopRequested) = (true, true);

    public void Stop(RaftKvException reason) => StopReason = reason;
}
