namespace RaftKv.Load.Breadth;

/// <summary>One call of a public feature, and how to prepare it.</summary>
/// <param name="Name">Its name for <c>--rows</c>.</param>
/// <param name="What">The call in words, with N for the size.</param>
/// <param name="Size">The usual size.</param>
/// <param name="Routes">How a caller can reach it.</param>
/// <param name="PrepareAsync">Fills a new store, and returns the call.</param>
internal sealed record Row(string Name, string What, int Size, Route[] Routes, Func<Bench, Task<Call>> PrepareAsync)
{
    public static readonly Route[] Both = [Route.Embedded, Route.Client];
    public static readonly Route[] MemberOnly = [Route.Embedded];

    /// <summary>Whether the job itself grows with the size, as a listing does.</summary>
    public bool IsLinear { get; init; }

    public Limit? Limit { get; init; }
}

/// <summary>How a call reaches the store.</summary>
internal enum Route
{
    Embedded,
    Client,
    Tool,
    Console,
}

/// <summary>What is measured, and what must happen before each repetition without being measured.</summary>
internal sealed record Call(Func<Task> RunAsync, Func<Task>? ResetAsync = null);

/// <summary>What one call costs the whole process.</summary>
internal readonly record struct Cost(double Bytes, double CpuMicros, double Seconds);

/// <summary>An upper bound for a row at ten times its usual size.</summary>
/// <param name="Unit">The unit of the bound, in words.</param>
/// <param name="Bound">The most that is allowed.</param>
/// <param name="Of">The part of the cost that is bounded.</param>
/// <param name="Beside">The row and size whose cost is the unit, if the bound is a ratio.</param>
internal sealed record Limit(double Bound, string Unit, Func<Cost, double> Of, (string Row, int Size)? Beside = null)
{
    public static Limit TimesBytes(double bound, string row, int size) =>
        new(bound, $"x the bytes of {row} at {Figure.Text(size)}", static cost => cost.Bytes, (row, size));

    public static Limit TimesCpu(double bound, string row, int size) =>
        new(bound, $"x the CPU time of {row} at {Figure.Text(size)}", static cost => cost.CpuMicros, (row, size));

    public static Limit Megabytes(double bound) => new(bound, "MB", static cost => cost.Bytes / 1e6);

    public static Limit BytesEach(double bound, int items) => new(bound, "B each", cost => cost.Bytes / items);
}
