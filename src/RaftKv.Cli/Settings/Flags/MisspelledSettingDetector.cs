using System.Collections;
using RaftKv.Encryption;

namespace RaftKv.Cli.Settings;

/// <summary>
/// Detects misspelled security, backup and restore settings. Ignoring one would leave the server more open than intended, save no backups, or restore
/// the wrong state.
/// </summary>
internal static class MisspelledSettingDetector
{
    public const string ClientSecuritySection = "client-transport-security";
    public const string PeerSecuritySection = "peer-transport-security";

    // Shorter names, such as cors, are one letter away from unrelated words.
    private const int CheckedNameLengthMin = 7;

    /// <exception cref="SettingsException">An ignored key or variable closely resembles such a setting, and that setting is not set.</exception>
    public static void ThrowIfMisspelled(FlagValues values)
    {
        IEnumerable<string> sensitiveFlagNames = FlagTable.SecurityFlags().Select(flag => flag.Name).Concat(
            FlagTable.FlagsByName.Keys.Where(IsBackupOrRestoreFlag));
        string[] candidateNames = [.. sensitiveFlagNames.Where(name => !values.IsSet(name)), ClientSecuritySection, PeerSecuritySection];
        foreach ((string ignoredName, string reason) in values.IgnoredSettings)
        {
            string normalizedName = NormalizeSettingName(ignoredName);
            if (Array.Find(candidateNames, name => IsWithinOneTypo(normalizedName, Normalize(name))) is { } intendedName)
            {
                throw new SettingsException($"{ignoredName} would be ignored ({reason}), but looks like a "
                    + $"{(IsBackupOrRestoreFlag(intendedName) ? "backup" : "security")} setting; "
                    + $"write {(IsEnvironmentVariableName(ignoredName) ? FlagDefinition.ToEnvironmentVariableName(intendedName) : intendedName)}, "
                    + "or remove it");
            }
        }
    }

    /// <summary>Refuses a backup encryption key in a form that the server does not read, because the backups would be plain.</summary>
    /// <exception cref="SettingsException">Such a key is given, and its flag is not set.</exception>
    public static void ThrowIfBackupKeyIgnored(FlagValues values, IDictionary environment)
    {
        IEnumerable<string> variables = environment.Keys.OfType<string>()
            .Where(name => IsEnvironmentVariableName(name) && !string.IsNullOrWhiteSpace(environment[name] as string)).Order();
        string[] ignoredNames = [.. variables, .. values.IgnoredSettings.Select(static setting => setting.Name)];
        foreach (string flag in ((string[])[BackupKeyFileOptions.CurrentKeyFlag, BackupKeyFileOptions.PreviousKeyFlag]).Where(
            flag => values.GetTextOrNull(flag) is null))
        {
            string expectedName = Normalize(flag);
            if (Array.Find(
                ignoredNames,
                name => NormalizeSettingName(name) is var actualName
                    && (IsWithinOneTypo(actualName, expectedName) || IsWithinOneTypo($"{actualName}FILE", expectedName))) is { } misspelledName)
            {
                throw new SettingsException(
                    $"{misspelledName} would be ignored, because the server reads backup encryption keys only from files that its "
                    + "settings name; put the key in a file and give its path as "
                    + (values.ConfigFilePath is { } path ? $"{flag} in {path}" : $"--{flag} or {FlagDefinition.ToEnvironmentVariableName(flag)}"));
            }
        }
        const string KeyFlag = BackupKeyFileOptions.CurrentKeyFlag;
        string keyVariable = FlagDefinition.ToEnvironmentVariableName(KeyFlag);
        if (values.GetTextOrNull("backup-folder") is not null && values.GetTextOrNull(KeyFlag) is null
            && (values.IsSet(KeyFlag) || environment.Contains(keyVariable)))
        {
            throw new SettingsException(BackupKeyRing.DescribeBlankKey(values.IsSet(KeyFlag) ? $"--{KeyFlag}" : keyVariable));
        }
    }

    private static bool IsEnvironmentVariableName(string name) =>
        name.StartsWith("ETCD_", StringComparison.Ordinal) || name.StartsWith("RAFTKV_", StringComparison.OrdinalIgnoreCase);

    private static string NormalizeSettingName(string name) => Normalize(IsEnvironmentVariableName(name) ? name.Split('_', 2)[1] : name);

    private static bool IsBackupOrRestoreFlag(string name) => name.Split('-')[0] is "backup" or "restore";

    private static string Normalize(string name) => string.Concat(name.Where(char.IsLetterOrDigit)).ToUpperInvariant();

    // Whether the names differ by at most one added, missing or wrong letter, or by two swapped letters.
    private static bool IsWithinOneTypo(string actualName, string expectedName)
    {
        int commonPrefixLength = actualName.AsSpan().CommonPrefixLength(expectedName);
        (string actualRemainder, string expectedRemainder) = (actualName[commonPrefixLength..], expectedName[commonPrefixLength..]);
        while (actualRemainder.Length > 0 && expectedRemainder.Length > 0 && actualRemainder[^1] == expectedRemainder[^1])
            (actualRemainder, expectedRemainder) = (actualRemainder[..^1], expectedRemainder[..^1]);
        return expectedName.Length >= CheckedNameLengthMin
            && ((actualRemainder.Length <= 1 && expectedRemainder.Length <= 1)
                || (actualRemainder is [var first, var second] && expectedRemainder == $"{second}{first}"));
    }
}
