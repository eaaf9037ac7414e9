namespace RaftKv.Cli.Settings;

/// <summary>
/// Detects misspelled security, backup and restore settings. Ignoring one would leave the server more open than intended, save no backups, or restore
/// the wrong state.
/// </summary>
internal static class MisspellingCheck
{
    public const string ClientSection = "client-transport-security";
    public const string PeerSection = "peer-transport-security";

    // Shorter names, such as cors, are one letter away from unrelated words.
    private const int LettersMin = 7;

    /// <exception cref="SettingsException">An ignored key or variable closely resembles such a setting, and that setting is not set.</exception>
    public static void RequireNoneSkipped(FlagValues values)
    {
        IEnumerable<string> flags = FlagTable.Security().Select(flag => flag.Name).Concat(FlagTable.All.Keys.Where(IsOfBackups));
        string[] names = [.. flags.Where(name => !values.IsSet(name)), ClientSection, PeerSection];
        foreach ((string skipped, string reason) in values.PassedOver)
        {
            bool isVariable = skipped.StartsWith("ETCD_", StringComparison.Ordinal)
                || skipped.StartsWith("RAFTKV_", StringComparison.OrdinalIgnoreCase);
            string letters = Letters(isVariable ? skipped.Split('_', 2)[1] : skipped);
            if (Array.Find(names, name => IsNear(letters, Letters(name))) is { } meant)
            {
                throw new SettingsException($"{skipped} would be ignored ({reason}), but looks like a "
                    + $"{(IsOfBackups(meant) ? "backup" : "security")} setting; "
                    + $"write {(isVariable ? Flag.Variable(meant) : meant)}, or remove it");
            }
        }
    }

    private static bool IsOfBackups(string name) => name.Split('-')[0] is "backup" or "restore";

    private static string Letters(string name) => string.Concat(name.Where(char.IsLetterOrDigit)).ToUpperInvariant();

    // Whether the names differ by at most one added, missing or wrong letter, or by two swapped letters.
    private static bool IsNear(string given, string name)
    {
        int start = given.AsSpan().CommonPrefixLength(name);
        (string left, string right) = (given[start..], name[start..]);
        while (left.Length > 0 && right.Length > 0 && left[^1] == right[^1])
            (left, right) = (left[..^1], right[..^1]);
        return name.Length >= LettersMin
            && ((left.Length <= 1 && right.Length <= 1) || (left is [var first, var second] && right == $"{second}{first}"));
    }
}
