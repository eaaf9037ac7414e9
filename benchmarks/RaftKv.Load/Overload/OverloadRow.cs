namespace RaftKv.Load.Overload;

/// <summary>One load of <see cref="Overloads"/>. With a duration, it sends puts over the slow link. Otherwise all its calls start at once.</summary>
/// <param name="Name">Its name for <c>--rows</c>.</param>
/// <param name="Kind">What each call does.</param>
/// <param name="Seconds">How long it sends.</param>
/// <param name="PerSecond">The rate of each flooding replica.</param>
/// <param name="Multiple">The rate as a multiple of the measured capacity, instead of a fixed rate.</param>
/// <param name="Cancels">Whether each caller cancels after a second.</param>
/// <param name="AllFlood">Whether all replicas flood, instead of one.</param>
/// <param name="UsesClient">Whether the replicas are clients of three servers.</param>
/// <param name="RequestTimeout">The timeout of embedded members, or null for the default.</param>
internal sealed record OverloadRow(
    string Name, CallKind Kind = CallKind.Put, int Seconds = 0, int PerSecond = 0, int Multiple = 0, bool Cancels = false, bool AllFlood = false,
    bool UsesClient = false, TimeSpan? RequestTimeout = null)
{
    public bool UsesLink => Seconds > 0;

    public bool IsImport => !UsesLink && Kind != CallKind.Range;

    /// <summary>The name for <c>--rows</c> that selects this row and similar ones.</summary>
    public string Group => this switch
    {
        { UsesClient: true } => "clients",
        { Multiple: > 0 } => "multiples",
        { UsesLink: true } => "spikes",
        { Kind: CallKind.Range } => Name,
        _ => "imports",
    };
}
