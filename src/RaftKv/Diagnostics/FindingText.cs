using System.Globalization;

namespace RaftKv.Diagnostics;

/// <summary>Formats numbers, sizes and durations for findings.</summary>
internal static class FindingText
{
    private static readonly string[] Units = ["bytes", "KiB", "MiB", "GiB", "TiB"];

    public static string Number(double number) => number.ToString("N0", CultureInfo.InvariantCulture);

    public static string Count(long count, string singular, string? plural = null) =>
        $"{Number(count)} {(count == 1 ? singular : plural ?? singular + "s")}";

    public static string Members(IReadOnlyList<string> names) =>
        names.Count == 1 ? $"member {names[0]}" : $"members {string.Join(", ", names.SkipLast(1))} and {names[^1]}";

    public static string Size(long bytes)
    {
        (double size, int unit) = (bytes, 0);
        for (; size >= 1024 && unit < Units.Length - 1; unit++)
            size /= 1024;
        return $"{size.ToString(unit == 0 || size >= 100 ? "F0" : "F1", CultureInfo.InvariantCulture)} {Units[unit]}";
    }

    public static string Duration(TimeSpan time) =>
        time.TotalDays >= 2 ? Count((long)time.TotalDays, "day")
        : time.TotalHours >= 2 ? Count((long)time.TotalHours, "hour")
        : time.TotalMinutes >= 2 ? Count((long)time.TotalMinutes, "minute")
        : Count((long)time.TotalSeconds, "second");
}
