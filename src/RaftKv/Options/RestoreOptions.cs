using System.ComponentModel;
using Microsoft.Extensions.Configuration;
using RaftKv.Backups;
using RaftKv.Encryption;

namespace RaftKv;

/// <summary>Selects the state to restore from the backups that <see cref="BackupOptions"/> saved. The default is the latest state.</summary>
public sealed record RestoreOptions
{
    // A string rather than a list, so that record equality compares it by value.
    private string? _bindingError;

    /// <summary>The backup folder or URL, which is not modified. Set either this or <see cref="Target"/>.</summary>
    [Setting(CommandLineFlag = "restore-folder", HelpText = "a folder or bucket URL to restore into a new cluster; ignored once it has held a key")]
    public string? Folder { get; set; }

    /// <summary>A backup target to use instead of <see cref="Folder"/>.</summary>
    public IBackupTarget? Target { get; set; }

    /// <summary>The revision to restore.</summary>
    /// <value>Default 0, for the latest revision.</value>
    [Setting(Min = 0, CommandLineFlag = "restore-revision", HelpText = "the last revision to restore; 0 for the newest")]
    public long Revision { get; set; }

    /// <summary>Restores the last state that was saved at or before this time, by the clock of the member that saved it.</summary>
    /// <value>Default null, for the latest state.</value>
    [ConfigurationKeyName(OptionSectionParser.UnbindableKeyName)]
    [Setting(CommandLineFlag = "restore-time", HelpText = "restore the last state that was saved by then, such as 2026-03-01T12:00:00Z")]
    public DateTimeOffset? Time { get; set; }

    /// <summary>
    /// Selects a cluster if several have saved backups to the same folder or target. It is the 16 digits at the start of the file names.
    /// </summary>
    /// <value>Default null. The restore then fails if the choice is ambiguous.</value>
    [Setting(CommandLineFlag = "restore-history", HelpText = "which cluster to restore, if the folder has backups of several")]
    public string? History { get; set; }

    /// <summary>A key for the backups, in addition to the restored member's <see cref="StoreOptionsBase.BackupEncryptionKey"/>.</summary>
    /// <value>Default null. Set it for <see cref="BackupReport"/>, or if the new cluster does not use the key of the old one.</value>
    public string? EncryptionKey { get; set; }

    /// <summary>Another such key, for backups from before a rotation.</summary>
    public string? PreviousEncryptionKey { get; set; }

    /// <summary>Whether a restore that has an encryption key may use files that are not encrypted, such as older ones.</summary>
    /// <value>Default false, because anyone who can write to the target could have forged such a file.</value>
    [Setting(CommandLineFlag = "restore-allow-plain-files", HelpText = "restore files that are not encrypted, although there is an encryption key")]
    public bool AllowsPlainFiles { get; set; }

    /// <summary>Binds <see cref="Time"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(Time))]
    public IConfigurationSection? TimeSection
    {
        get => null;
        set
        {
            OptionSectionParser sectionParser = new();
            Time = sectionParser.ReadValue(value, TimestampParser.Parse, TimestampParser.ExpectedFormat) ?? Time;
            _bindingError = sectionParser.Errors.FirstOrDefault();
        }
    }

    /// <summary>Lists the options, without any secret in <see cref="Folder"/>.</summary>
    public override string ToString() =>
        $"RestoreOptions {{ Folder = {LocalPathValidator.Redact(Folder)}, Target = {Target}, "
        + $"Revision = {Revision}, Time = {Time}, History = {History}, AllowsPlainFiles = {AllowsPlainFiles} }}";

    internal BackupKeyRing CreateKeyRing() => new(EncryptionKey, PreviousEncryptionKey);

    internal IEnumerable<string> Validate()
    {
        const string FolderSettingName = "Restore:Folder";
        string? path = BucketUrlResolver.PathOrNull(Folder);
        if ((_bindingError
            ?? BucketUrlResolver.GetValidationError(FolderSettingName, Folder)
            ?? LocalPathValidator.FindErrorUnlessExists(FolderSettingName, path)) is { } error)
            yield return error;
        if (string.IsNullOrWhiteSpace(Folder) == Target is null)
            yield return "Restore needs either a Folder or a Target.";
        foreach (string rangeError in OptionsPropertyTable<RestoreOptions>.FindErrors(this, "Restore:"))
            yield return rangeError;
        if (Revision != 0 && Time is not null)
            yield return "Restore:Revision and Restore:Time are both set. Set only one of them.";
    }
}
