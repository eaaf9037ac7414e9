using System.ComponentModel;
using Microsoft.Extensions.Configuration;
using RaftKv.Backups;

namespace RaftKv;

/// <summary>Where and how often the leader saves backups. Use the same settings on all members.</summary>
public sealed record BackupOptions
{
    private const long DurationTicksMin = 10 * TimeSpan.TicksPerMillisecond;
    private const long DurationTicksMax = 366 * TimeSpan.TicksPerDay;
    private const string DurationRangeText = "between 10 ms and a year";

    // A string rather than a list, so that record equality compares it by value.
    private string? _parseError;

    /// <summary>The backup folder, the URL of a bucket, or <c>none</c> to turn backups off. Set either this or <see cref="Target"/>.</summary>
    /// <remarks>
    /// Prefer a folder that all members share, on a different disk than their data. A member creates the folder only when it first sees
    /// that path. <c>s3://bucket/prefix</c> needs the package RaftKv.Backups.S3, and <c>https://account.blob.core.windows.net/container/prefix</c>
    /// needs RaftKv.Backups.AzureBlobs.
    /// </remarks>
    [Setting(CommandLineFlag = "backup-folder", HelpText = "the folder or bucket URL where the leader saves backups; all members should share it")]
    public string? Folder { get; set; }

    /// <summary>A backup target to use instead of <see cref="Folder"/>.</summary>
    public IBackupTarget? Target { get; set; }

    /// <summary>How often changes are saved. If all members' disks are lost, you lose about this much time of writes.</summary>
    /// <value>Default 10 s; 10 ms to one year. Each interval that has changes creates one file.</value>
    [ConfigurationKeyName(OptionSectionParser.UnbindableKeyName)]
    [Setting(Min = DurationTicksMin, Max = DurationTicksMax, RangeText = DurationRangeText, CommandLineFlag = "backup-interval",
        HelpText = "how often changes are saved")]
    public TimeSpan Interval { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>How often the whole store is saved. Only the time during which the cluster runs is counted.</summary>
    /// <value>Default one day; 10 ms to one year. If it is too long, a restore has to replay many changes.</value>
    [ConfigurationKeyName(OptionSectionParser.UnbindableKeyName)]
    [Setting(Min = DurationTicksMin, Max = DurationTicksMax, RangeText = DurationRangeText, CommandLineFlag = "backup-full-interval",
        HelpText = "how often the whole store is saved")]
    public TimeSpan FullInterval { get; set; } = TimeSpan.FromDays(1);

    /// <summary>The number of scheduled full backups to keep. Everything that was saved after the oldest of them is kept too.</summary>
    /// <value>
    /// Default 3; at least 1. Allow space for one more, and for up to 20 unscheduled full backups, which are taken after a gap in the changes.
    /// </value>
    [Setting(Min = 1, CommandLineFlag = "backup-keep", HelpText = "how many full backups are kept, with the changes since")]
    public int Keep { get; set; } = 3;

    /// <summary>How long the target may make no progress before the backup fails. Automatic compaction waits this long for a backup.</summary>
    /// <value>Default 30 s; 10 ms to a year.</value>
    [ConfigurationKeyName(OptionSectionParser.UnbindableKeyName)]
    [Setting(Min = DurationTicksMin, Max = DurationTicksMax, RangeText = DurationRangeText)]
    public TimeSpan Timeout { get; set; } = TimeSpan.FromSeconds(30);

    /// <summary>Binds <see cref="Interval"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(Interval))]
    public IConfigurationSection? IntervalSection { get => null; set => Interval = ReadDuration(value, Interval); }

    /// <summary>Binds <see cref="FullInterval"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(FullInterval))]
    public IConfigurationSection? FullIntervalSection { get => null; set => FullInterval = ReadDuration(value, FullInterval); }

    /// <summary>Binds <see cref="Timeout"/> from configuration. Do not use it in code.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(Timeout))]
    public IConfigurationSection? TimeoutSection { get => null; set => Timeout = ReadDuration(value, Timeout); }

    /// <summary>Whether backups are turned off on purpose.</summary>
    internal bool IsOff => string.Equals(Folder, "none", StringComparison.OrdinalIgnoreCase);

    /// <summary>Lists the options, without any secret in <see cref="Folder"/>.</summary>
    public override string ToString() => $"BackupOptions {{ Folder = {LocalPathValidator.Redact(Folder)}, Target = {Target}, Interval = {Interval}, "
        + $"FullInterval = {FullInterval}, Keep = {Keep}, Timeout = {Timeout} }}";

    internal IEnumerable<string> ValidationErrors()
    {
        const string SettingName = "Backup:Folder";
        if ((_parseError
            ?? BucketUrlResolver.GetValidationError(SettingName, Folder)
            ?? LocalPathValidator.FindError(SettingName, BucketUrlResolver.PathOrNull(Folder))) is { } error)
            yield return error;
        if (string.IsNullOrWhiteSpace(Folder) == Target is null)
            yield return "Backup needs either a Folder or a Target.";
        foreach (string rangeError in OptionsPropertyTable<BackupOptions>.FindErrors(this, "Backup:"))
            yield return rangeError;
    }

    private TimeSpan ReadDuration(IConfigurationSection? section, TimeSpan fallback)
    {
        OptionSectionParser parser = new();
        TimeSpan duration = parser.ReadDuration(section, fallback);
        _parseError ??= parser.Errors.FirstOrDefault();
        return duration;
    }
}
