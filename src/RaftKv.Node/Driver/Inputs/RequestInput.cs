namespace RaftKv.Node.Driver.Inputs;

/// <summary>An application request with a waiting caller. The driver completes each request exactly once.</summary>
internal abstract class RequestInput : NodeInput
{
    private protected RequestInput()
    {
    }

    /// <summary>The tick at which the request times out. Set by the driver.</summary>
    internal long DeadlineTick { get; set; }

    /// <summary>Shortens the timeout of a request whose call has already waited.</summary>
    internal int TimeoutTicksMax { get; set; } = int.MaxValue;

    /// <summary>Whether the request has completed.</summary>
    internal bool IsCompleted { get; set; }

    internal RequestInput? PreviousInQueue { get; set; }

    internal RequestInput? NextInQueue { get; set; }

    /// <summary>Reuses this object for another request. Nothing may still refer to the previous one.</summary>
    private protected void Reset()
    {
        DeadlineTick = 0;
        TimeoutTicksMax = int.MaxValue;
        IsCompleted = false;
    }

    /// <summary>Called once, on the driver's thread, when the request failed. Must not call back into the driver.</summary>
    protected internal abstract void Fail(RaftKvException reason);
}
