using System.Diagnostics.CodeAnalysis;
using RaftKv.Backups;

namespace RaftKv.Cli.Settings;

/// <summary>Reads the backup and restore flags.</summary>
internal static class BackupFlagReader
{
    /// <summary>Reads the flags of <see cref="BackupOptions"/> or <see cref="RestoreOptions"/>. Returns null if the folder is not set.</summary>
    /// <exception cref="SettingsException">A value is invalid, or is set without the folder.</exception>
    public static T? Read<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicProperties)] T>(FlagValues values, string folderFlag)
        where T : class, new()
    {
        if (values.GetTextOrNull(folderFlag) is null)
        {
            return OptionsFlagBinder<T>.All.FirstOrDefault(flag => flag.Name != folderFlag && values.IsSet(flag.Name)) is { } setFlag
                ? throw new SettingsException($"--{setFlag.Name} needs --{folderFlag}")
                : null;
        }
        if (values.ConfigFilePath is not null && OptionsFlagBinder<T>.All.FirstOrDefault(
            flag => flag.Kind == FlagKind.Duration && values.GetDuration(flag.Name).TotalMilliseconds < 10) is { Name: var name })
        {
            throw new SettingsException(
                $"{values.ConfigFilePath}: {name} is {values.GetText(name)}, which is less than 10 ms. As in etcd, a number in a "
                + "configuration file means nanoseconds; add a unit, as in 30s or 24h");
        }
        return OptionsFlagBinder<T>.Apply(new T(), values);
    }

    /// <summary>Validates the folders or URLs. Returns the error message, or null.</summary>
    public static string? Validate(FlagValues values)
    {
        (string? backup, string? restore) = (values.GetTextOrNull("backup-folder"), values.GetTextOrNull("restore-folder"));
        return BucketUrl.Validate("--backup-folder", backup) ?? LocalPathValidator.FindError("--backup-folder", BucketUrl.PathOrNull(backup))
            ?? BucketUrl.Validate("--restore-folder", restore)
            ?? LocalPathValidator.FindErrorUnlessExists("--restore-folder", BucketUrl.PathOrNull(restore));
    }
}
