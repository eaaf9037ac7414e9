using System.ComponentModel;
using Microsoft.Extensions.Configuration;
using RaftKv.Backups;

namespace RaftKv;

/// <summary>Which state of the backups that <see cref="BackupOptions"/> saved is restored. By default it is the newest.</summary>
public sealed record RestoreOptions
{
    // A string, because records compare their fields.
    private string? _unreadable;

    /// <summary>The folder or URL with the backups; it is only read. Or set <see cref="Target"/>.</summary>
    public string? Folder { get; set; }

    /// <summary>Another place, in place of <see cref="Folder"/>.</summary>
    public IBackupTarget? Target { get; set; }

    /// <summary>The last revision that is restored.</summary>
    /// <value>Default 0: the newest.</value>
    public long Revision { get; set; }

    /// <summary>Restores the last state that was saved at or before this time, by the clock of the member that saved it.</summary>
    /// <value>Default null: the newest.</value>
    [ConfigurationKeyName(ConfiguredOptions.NoKey)]
    public DateTimeOffset? Time { get; set; }

    /// <summary>Whose backups are meant, where several clusters wrote to one place: the 16 digits that their names begin with.</summary>
    /// <value>Default null: there must be no doubt.</value>
    public string? History { get; set; }

    /// <summary><see cref="Time"/> in a configuration. Not for programs.</summary>
    [EditorBrowsable(EditorBrowsableState.Never), ConfigurationKeyName(nameof(Time))]
    public IConfigurationSection? TimeSection
    {
        get => null;
        set
        {
            ConfiguredOptions configured = new();
            Time = configured.Value(value, Moments.Parse, Moments.Wanted) ?? Time;
            _unreadable = configured.Mistakes.FirstOrDefault();
        }
    }

    internal IEnumerable<string> Mistakes()
    {
        const string Setting = "Restore:Folder";
        string? path = BucketUrl.PathOrNull(Folder);
        if ((_unreadable ?? BucketUrl.Mistake(Setting, Folder) ?? PathText.MistakeUnlessPresent(Setting, path)) is { } mistake)
            yield return mistake;
        if (string.IsNullOrWhiteSpace(Folder) == Target is null)
            yield return "Restore needs either a Folder or a Target.";
        if (Revision < 0)
            yield return $"Restore:Revision is {Revision}, but must be 0 or more.";
        if (Revision != 0 && Time is not null)
            yield return "Restore:Revision and Restore:Time are both set, but only one can count.";
    }
}
