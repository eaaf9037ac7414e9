using System.Globalization;

namespace RaftKv.Diagnostics;

/// <summary>Formats numbers, sizes and durations for findings.</summary>
internal static class FindingFormatter
{
    private static readonly string[] Units = ["bytes", "KiB", "MiB", "GiB", "TiB"];

    public static string FormatNumber(double number) => number.ToString("N0", CultureInfo.InvariantCulture);

    public static string FormatCount(long count, string singular, string? plural = null) =>
        $"{FormatNumber(count)} {(count == 1 ? singular : plural ?? singular + "s")}";

    public static string FormatMembers(IReadOnlyList<string> names) =>
        names.Count == 1 ? $"member {names[0]}" : $"members {string.Join(", ", names.SkipLast(1))} and {names[^1]}";

    public static string FormatSize(long bytes)
    {
        (double size, int unitIndex) = (bytes, 0);
        for (; size >= 1024 && unitIndex < Units.Length - 1; unitIndex++)
            size /= 1024;
        return $"{size.ToString(unitIndex == 0 || size >= 100 ? "F0" : "F1", CultureInfo.InvariantCulture)} {Units[unitIndex]}";
    }

    public static string FormatDuration(TimeSpan duration) =>
        duration.TotalDays >= 2 ? FormatCount((long)duration.TotalDays, "day")
        : duration.TotalHours >= 2 ? FormatCount((long)duration.TotalHours, "hour")
        : duration.TotalMinutes >= 2 ? FormatCount((long)duration.TotalMinutes, "minute")
        : FormatCount((long)duration.TotalSeconds, "second");
}
