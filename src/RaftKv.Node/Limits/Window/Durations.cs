namespace RaftKv.Node.Limits;

/// <summary>Compares durations, which <see cref="Math"/> cannot.</summary>
internal static class Durations
{
    public static TimeSpan Min(TimeSpan left, TimeSpan right) => left < right ? left : right;

    public static TimeSpan Max(TimeSpan left, TimeSpan right) => left > right ? left : right;
}
