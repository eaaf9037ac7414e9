using System.Text.RegularExpressions;
using Cronos;

namespace RaftKv.Hosting.Jobs;

/// <summary>What follows from the way a valid cron expression is written.</summary>
internal sealed partial class CronSyntaxAnalyzer(string cron)
{
    public const string WeekdayNumbering = "Day 1 of the week is Monday here, but Sunday in Quartz and Amazon EventBridge.";

    private static readonly string[] WeekdayNames = ["SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT", "SUN"];

    private readonly string[] _fields = cron.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries);

    public bool HasSecondsField => _fields.Length == 6;

    /// <summary>Whether the expression describes a frequency instead of fixed times of day.</summary>
    public bool DescribesFrequency => _fields is [var macro]
        ? macro.ToUpperInvariant() is "@HOURLY" or "@EVERY_MINUTE" or "@EVERY_SECOND"
        : _fields.SkipLast(3).Any(static timeField => timeField.AsSpan().ContainsAny("*?-/"));

    /// <summary>Whether the last field selects other days if Sunday is day 1.</summary>
    public bool DependsOnWeekdayNumbering => _fields is [_, .., var weekday]
        && WeekdayNumbers.Matches(weekday).All(static day => day.ValueSpan[^1] != '0')
        && !ListFirstDays(weekday).SequenceEqual(ListFirstDays(NameWeekdays(weekday, sunday: 1)));

    // A number after # or / counts weeks or steps.
    [GeneratedRegex("(?<![#/0-9])0?[0-7](?![0-9])")]
    private static partial Regex WeekdayNumbers { get; }

    /// <summary>If another scheduler accepts the expression and runs it at other times, explains how to write each reading. Otherwise null.</summary>
    public string? DescribeTwoReadings()
    {
        // Quartz and EventBridge require a question mark in one of their day fields. Those of EventBridge are the hour and the month here.
        if (_fields is [var first, var second, var third, var fourth, var fifth, "*"] && (third == "?" || fifth == "?")
            && $"{first} {second} {third} {fourth} {NameWeekdays(fifth, sunday: 1)}" is var withoutYear
            && CronExpression.TryParse(withoutYear, out _))
        {
            return Describe("Six fields begin with the second here. In Amazon EventBridge, they begin with the minute and end with the year.",
                string.Join(' ', _fields).Replace('?', '*'), $"'{withoutYear}'");
        }
        if (_fields is not [.. var timeFields, var dayOfMonth, var month, var weekday])
            return null;
        string time = string.Join(' ', timeFields);
        string withNames = $"{time} {dayOfMonth} {month} {NameWeekdays(weekday, sunday: 0)}";
        if (dayOfMonth == "?" && DependsOnWeekdayNumbering)
            return Describe(WeekdayNumbering, withNames, $"'{time} ? {month} {NameWeekdays(weekday, sunday: 1)}'");
        if (HasSecondsField || dayOfMonth[0] is '*' or '?' || weekday[0] is '*' or '?')
            return null;
        return Describe("The day of the month and the day of the week must both match here. In crontab, either is enough.",
            $"0 {withNames}", $"two jobs with '{time} {dayOfMonth} {month} *' and '{time} * {month} {weekday}'");
    }

    private static string NameWeekdays(string field, int sunday) => WeekdayNumbers.Replace(
        field, day => day.ValueSpan[^1] - '0' - sunday is >= 0 and var index ? WeekdayNames[index] : day.Value);

    private static IEnumerable<DateTime> ListFirstDays(string weekday) =>
        CronExpression.Parse($"0 0 * * {weekday}").GetOccurrences(DateTime.UnixEpoch, DateTime.UnixEpoch.AddYears(1));

    private string Describe(string difference, string readingHere, string readingElsewhere) =>
        $"'{cron}' has two readings. {difference} Use '{readingHere}' for the reading here, or {readingElsewhere} for the other.";
}
