namespace RaftKv.Hosting.Jobs;

/// <summary>What follows from the way a cron expression is written.</summary>
internal sealed class CronSyntaxAnalyzer(string cron)
{
    private readonly string[] _fields = cron.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries);

    public bool HasSecondsField => _fields.Length == 6;

    /// <summary>Whether a valid expression describes a frequency instead of fixed times of day.</summary>
    public bool DescribesFrequency => _fields is [var macro]
        ? macro.ToUpperInvariant() is "@HOURLY" or "@EVERY_MINUTE" or "@EVERY_SECOND"
        : _fields.SkipLast(3).Any(static timeField => timeField.AsSpan().ContainsAny("*?-/"));

    /// <summary>Explains how other schedulers read the expression differently, and how to write it unambiguously.</summary>
    public IEnumerable<string> FindAmbiguities()
    {
        if (_fields is not [.., var dayOfMonth, var month, var weekday])
            yield break;
        // EventBridge requires a question mark in one of its day fields, which are the hour and the month here.
        if (HasSecondsField && (_fields[2] == "?" || month == "?"))
        {
            yield return "Six fields begin with the second here. In Amazon EventBridge, they begin with the minute and end with the year. "
                + "For that meaning, remove the last field.";
        }
        // Five fields without a question mark come from crontab, which numbers the days as Cronos does. Quartz rejects day 0.
        string[] weekdays = [.. weekday.Split(',').SelectMany(static item => item.Split('#', '/')[0].Split('-'))];
        if ((HasSecondsField || dayOfMonth == "?") && weekdays.Any(static part => part is [>= '1' and <= '7', ..]) && !weekdays.Contains("0"))
            yield return "Day 1 of the week is Monday here, but Sunday in Quartz and Amazon EventBridge. Use names such as MON-FRI.";
        if (dayOfMonth[0] is not ('*' or '?') && weekday[0] is not ('*' or '?'))
        {
            yield return "The day of the month and the day of the week must both match here. In crontab, either is enough. "
                + "For that meaning, add two jobs.";
        }
    }
}
