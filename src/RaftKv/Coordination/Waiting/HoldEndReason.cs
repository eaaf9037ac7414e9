namespace RaftKv.Coordination;

/// <summary>Why a hold has ended.</summary>
/// <param name="Text">The reason, for the log.</param>
/// <param name="IsLoss">Whether the holder did not ask for the end.</param>
internal sealed record HoldEndReason(string Text, bool IsLoss)
{
    public static readonly HoldEndReason Released = new("its work has ended", IsLoss: false);
    public static readonly HoldEndReason Stopping = new("it is stopping", IsLoss: false);
    public static readonly HoldEndReason NotRenewed =
        new("its lease was not renewed in time, because of a process pause, an outage or overload", IsLoss: true);
    public static readonly HoldEndReason LeaseGone = new("its lease was revoked or has expired", IsLoss: true);
    public static readonly HoldEndReason KeyGone = new("its key was deleted or its lease was revoked", IsLoss: true);
    public static readonly HoldEndReason StoreClosed = new("the store or client was closed", IsLoss: true);
}
