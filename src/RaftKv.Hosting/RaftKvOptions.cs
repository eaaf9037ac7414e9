namespace RaftKv.Hosting;

/// <summary>The settings of an application's store. They come from the configuration section <c>RaftKv</c>, and code can override them.</summary>
/// <remarks>
/// Each option is a configuration key with the same name. The options are validated at startup, and each error includes the key and the expected
/// value. They are then converted to <see cref="KeyValueStoreOptions"/>. <c>Backup</c> and <c>Restore</c> are sections, as in
/// <c>RaftKv:Backup:Folder</c>, and their relative folders start at the content root. Objects and delegates can be set only in code.
/// </remarks>
public sealed class RaftKvOptions : StoreOptionsBase
{
    /// <inheritdoc cref="KeyValueStoreOptions.ClusterId"/>
    /// <value>1 to 64 printable ASCII characters without spaces; default <c>raftkv</c>, or the key of a store that has one.</value>
    public string? ClusterId { get; set; }

    /// <summary>This member's ID in the cluster.</summary>
    /// <value>
    /// 1 or more. Default 0, which selects the entry in <see cref="Members"/> that has this machine's host name, as in a Kubernetes StatefulSet.
    /// Without members, the ID is 1. Do not set it with <see cref="MemberOptionsBase.Peers"/>.
    /// </value>
    public long NodeId { get; set; }

    /// <summary>The ID and address of every voter, including this member. Use the same list on all members.</summary>
    /// <value>
    /// By default, the cluster has one member. Example: <c>1=orders-0.orders:7001,2=orders-1.orders:7001,3=orders-2.orders:7001</c>. In
    /// configuration, you can also use a section whose keys are the IDs.
    /// </value>
    /// <remarks>
    /// Host names are resolved for each new connection. The list only bootstraps the cluster. Add later members at run time, with
    /// <see cref="KeyValueStore.Members"/>.
    /// </remarks>
    public string? Members { get; set; }

    /// <summary>The IP address and port on which this member listens for the other members.</summary>
    /// <value>
    /// By default, this member's address in <see cref="Members"/>. If that is a host name other than <c>localhost</c>, the member listens on all
    /// addresses. A single member does not listen.
    /// </value>
    public string? Listen { get; set; }

    /// <summary>More addresses to listen on, in addition to <see cref="Listen"/> or <see cref="MemberOptionsBase.ListenSocket"/>.</summary>
    /// <value>Default none. IP addresses with ports, separated by commas; in a configuration also an array.</value>
    public string? AlsoListen { get; set; }

    /// <inheritdoc cref="KeyValueStoreOptions.JoinThrough"/>
    public string? JoinThrough { get; set; }

    /// <inheritdoc cref="KeyValueStoreOptions.Address"/>
    public string? Address { get; set; }

    /// <summary>A PEM file with this member's certificate, for TLS between members. It is reloaded when it changes.</summary>
    /// <value>
    /// Default null, for no certificate. If it is set, <see cref="CertificateKeyFile"/> and <see cref="TrustedRootsFile"/> are required.
    /// </value>
    public string? CertificateFile { get; set; }

    /// <summary>A PEM file with the unencrypted private key of <see cref="CertificateFile"/>.</summary>
    public string? CertificateKeyFile { get; set; }

    /// <summary>A PEM file with the CA certificates that the members' certificates are verified against.</summary>
    public string? TrustedRootsFile { get; set; }

    /// <summary>
    /// Whether the application keeps running if the store cannot be opened. Opening is then retried every second, and requests fail with the reason
    /// in the meantime.
    /// </summary>
    /// <value>
    /// Default false: the failure stops the application, unless you change
    /// <see cref="Microsoft.Extensions.Hosting.HostOptions.BackgroundServiceExceptionBehavior"/>.
    /// </value>
    public bool KeepsTrying { get; set; }

    /// <summary>Whether to run a single member in memory, for tests. The settings for directories, members and addresses are then ignored.</summary>
    /// <value>Default false. If true, all data is lost when the application stops, and any number of instances can run in parallel.</value>
    public bool InMemory { get; set; }

    /// <summary>Whether this replica starts no scheduled jobs, queue handlers, partitions and leader services, as in a restore drill.</summary>
    /// <value>Default false. The configuration key <c>RaftKv:SuspendBackgroundWork</c> also applies to clients and to stores with a key.</value>
    public bool SuspendBackgroundWork { get; set; }

    /// <summary>The section that the options were read from.</summary>
    internal string SectionPath { get; set; } = "RaftKv";

    /// <summary>The folder that contains the default data directories.</summary>
    internal string DefaultDirectoryParent { get; init; } = "data";

    /// <summary>The checks of the member that was created with these options. Null if the application has supplied its own store.</summary>
    internal Node.Start.NewStoreChecks? NewStoreChecks { get; set; }

    /// <summary>What the member reports once it has opened without the settings for a new store, or null.</summary>
    internal string? MissingSettingsWarning { get; set; }

    /// <summary>Whether backups have settings, and are off only because their folder is blank.</summary>
    internal bool LacksBackupFolder { get; set; }

    /// <summary>One error message for each configuration value that could not be read.</summary>
    internal List<string> ParseErrors { get; } = [];

    /// <summary>The configuration keys whose value is empty. Their options have their defaults.</summary>
    internal HashSet<string> EmptySettings { get; } = new(StringComparer.OrdinalIgnoreCase);
}
