namespace RaftKv.WebConsole;

/// <summary>Options for the web console.</summary>
public sealed class WebConsoleOptions
{
    /// <summary>
    /// Whether everyone who can open the console may change keys, members and leadership, compact the history and download backups. Use it only if
    /// access is already restricted to operators. Otherwise use <see cref="WritePolicy"/>.
    /// </summary>
    /// <value>Default false, for a read-only console.</value>
    public bool AllowsWrites { get; set; }

    /// <summary>The authorization policy that a user must satisfy to make changes and download backups, with its schemes.</summary>
    /// <value>Default null. If it is set, <see cref="AllowsWrites"/> is ignored.</value>
    public string? WritePolicy { get; set; }

    /// <summary>
    /// Whether everyone who can open the console may see live settings, and keys under a <see cref="ConfidentialPrefix"/>, such as sessions and data
    /// protection keys.
    /// </summary>
    /// <value>
    /// Default false. The keys are then visible only to users who satisfy <see cref="WritePolicy"/>, or, with <see cref="AllowsWrites"/>, to users
    /// admitted by <c>RequireAuthorization</c>. Other users cannot change these keys or download a backup that contains them.
    /// </value>
    public bool ShowsConfidentialKeys { get; set; }

    /// <summary>The service key of the store to show, if the application belongs to several clusters.</summary>
    /// <value>Default null, for the store that is registered without a key.</value>
    public string? StoreKey { get; set; }
}
