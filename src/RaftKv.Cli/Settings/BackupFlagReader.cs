using System.Diagnostics.CodeAnalysis;
using RaftKv.Backups;

namespace RaftKv.Cli.Settings;

/// <summary>Reads the backup and restore flags.</summary>
internal static class BackupFlagReader
{
    /// <summary>Reads the flags of <see cref="BackupOptions"/> or <see cref="RestoreOptions"/>. Returns null if the folder is not set.</summary>
    /// <exception cref="SettingsException">A value is invalid, or is set without the folder.</exception>
    public static T? Read<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicProperties)] T>(FlagValues flags, string folderFlag)
        where T : class, new()
    {
        if (flags.GetTextOrNull(folderFlag) is null)
        {
            return OptionsFlagBinder<T>.FlagDefinitions.FirstOrDefault(
                flag => flag.Name != folderFlag && flags.IsSet(flag.Name)) is { } specifiedFlag
                ? throw new SettingsException($"--{specifiedFlag.Name} needs --{folderFlag}")
                : null;
        }
        if (flags.ConfigFilePath is not null && OptionsFlagBinder<T>.FlagDefinitions.FirstOrDefault(
            flag => flag.Kind == FlagKind.Duration && flags.GetDuration(flag.Name).TotalMilliseconds < 10) is { Name: var name })
        {
            throw new SettingsException(
                $"{flags.ConfigFilePath}: {name} is {flags.GetText(name)}, which is less than 10 ms. As in etcd, a number in a "
                + "configuration file means nanoseconds; add a unit, as in 30s or 24h");
        }
        return OptionsFlagBinder<T>.Apply(new T(), flags);
    }

    /// <summary>Validates the folders or URLs. Returns the error message, or null.</summary>
    public static string? FindLocationError(FlagValues flags)
    {
        (string? backupFolder, string? restoreFolder) = (flags.GetTextOrNull("backup-folder"), flags.GetTextOrNull("restore-folder"));
        return BucketUrlResolver.GetValidationError("--backup-folder", backupFolder)
            ?? LocalPathValidator.FindError("--backup-folder", BucketUrlResolver.PathOrNull(backupFolder))
            ?? BucketUrlResolver.GetValidationError("--restore-folder", restoreFolder)
            ?? LocalPathValidator.FindErrorUnlessExists("--restore-folder", BucketUrlResolver.PathOrNull(restoreFolder));
    }
}
