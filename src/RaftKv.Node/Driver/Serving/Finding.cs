namespace RaftKv.Node.Driver.Serving;

/// <summary>What a guard has found. The driver passes it to its executor at once, and so before the next write. The default is no finding.</summary>
/// <param name="Kind">What was found.</param>
/// <param name="StopReason">The error for <see cref="FindingKind.MustStop"/>.</param>
internal readonly record struct Finding(FindingKind Kind, RaftKvException? StopReason = null)
{
    /// <summary>Returns no finding if the reason is null.</summary>
    public static Finding StopFor(RaftKvException? reason) => reason is null ? default : new Finding(FindingKind.MustStop, reason);
}
