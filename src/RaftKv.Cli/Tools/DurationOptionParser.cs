using System.CommandLine.Parsing;
using System.Globalization;

namespace RaftKv.Cli.Tools;

/// <summary>Parses an option whose value is a number of seconds, or a duration with a unit.</summary>
internal static class DurationOptionParser
{
    public static TimeSpan Parse(ArgumentResult result)
    {
        string text = result.Tokens[^1].Value;
        if (int.TryParse(text, CultureInfo.InvariantCulture, out int seconds))
            return TimeSpan.FromSeconds(seconds);
        if (DurationSettingParser.Parse(text) is { TotalSeconds: <= int.MaxValue } duration)
            return duration;
        string name = ((OptionResult)result.Parent!).Option.Name;
        result.AddError($"{name} is '{text}', but must be a number of seconds or a duration, such as 30s or 5m.");
        return default;
    }
}
