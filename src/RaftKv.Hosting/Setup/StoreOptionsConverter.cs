using System.Net;
using System.Text.RegularExpressions;
using Microsoft.Extensions.Logging;
using RaftKv.Backups;
using RaftKv.Encryption;
using RaftKv.Node;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Hosting.Setup;

/// <summary>Converts <see cref="RaftKvOptions"/> to <see cref="KeyValueStoreOptions"/>, and reports invalid settings.</summary>
/// <param name="options">The application's options.</param>
/// <param name="contentRoot">The base directory for relative paths.</param>
/// <param name="hostName">This machine's host name.</param>
internal sealed class StoreOptionsConverter(RaftKvOptions options, string contentRoot, string hostName)
{
    private readonly List<string> _errors = [.. options.ParseErrors, .. options.SectionParser.Errors];

    /// <summary>Returns one message for each invalid setting. Each message includes the configuration key.</summary>
    public IReadOnlyList<string> FindErrors() => FindErrors(static storeOptions => storeOptions.FindMistakes(), OptionsReader.ValidKeys);

    /// <inheritdoc cref="FindErrors()"/>
    /// <param name="validate">Checks the converted options.</param>
    /// <param name="validKeys">The keys of the configuration section.</param>
    public IReadOnlyList<string> FindErrors(Func<KeyValueStoreOptions, IEnumerable<string>> validate, IEnumerable<string> validKeys)
    {
        _errors.AddRange(FindPathErrors());
        if (options.EnabledBackup is not null && BlankBackupKeySetting is { } blankSetting)
            _errors.Add(BackupKeyRing.DescribeBlankKey(blankSetting));
        if (_errors.Count > 0)
            return _errors;
        KeyValueStoreOptions storeOptions = CreateOptions(null);
        // Skip the store's validation after a conversion error, because it would report the same problem again in other words.
        return _errors.Count > 0 ? _errors : [.. validate(storeOptions).Select(message => ReplaceNamesWithConfigKeys(message, validKeys))];
    }

    /// <summary>Creates the store's options.</summary>
    public KeyValueStoreOptions CreateOptions(ILoggerFactory? loggerFactory)
    {
        IReadOnlyDictionary<NodeId, EndPoint> members = ReadMembers();
        NodeId self = FindOwnNodeId(members);
        EndPoint? address = ReadAddress(nameof(options.Address), options.Address);
        return OptionsPropertyTable<RaftKvOptions>.CopyMatchingOptionsTo(options, new KeyValueStoreOptions
        {
            DataDirectory = options.Storage is null ? FindDataDirectory(self) : null,
            LogDirectory = ResolvePathOrNull(options.LogDirectory),
            ClusterId = ClusterId,
            NodeId = self,
            Members = members,
            Listen = ChooseListenAddress(members.GetValueOrDefault(self) ?? address, mustListen: members.Count > 1 || IsJoining),
            AlsoListen = ReadExtraListenAddresses(),
            JoinThrough = ReadAddress(nameof(options.JoinThrough), options.JoinThrough),
            Address = address,
            Certificates = options.Certificates ?? ReadCertificates(loggerFactory),
            Backup = options.EnabledBackup is { } backup ? backup with { Folder = ResolvePathOrUrl(backup.Folder) } : options.Backup,
            Restore = options.Restore is { } restore ? restore with { Folder = ResolvePathOrUrl(restore.Folder) } : null,
            BlankBackupKeySetting = BlankBackupKeySetting,
            LoggerFactory = loggerFactory,
            MayBeRestoreDrill = options.SuspendBackgroundWork,
        }, nameof(options.DataDirectory), nameof(options.LogDirectory), nameof(options.ClusterId), nameof(options.Certificates),
            nameof(options.Backup), nameof(options.Restore));
    }

    /// <summary>Returns the configured directory, or else the first default one.</summary>
    public string FindDataDirectory() => FindDataDirectory(FindOwnNodeId(ReadMembers()));

    private string FindDataDirectory(NodeId self) => ResolvePath(options.DataDirectory ?? DefaultDirectory(ClusterId, self));

    private string ClusterId => options.ClusterId ?? new KeyValueStoreOptions().ClusterId;

    private bool IsJoining => options.JoinsExisting || options.JoinThrough is not null;

    private string? BlankBackupKeySetting =>
        options.BackupEncryptionKey is null && options.EmptySettings.Contains(nameof(options.BackupEncryptionKey))
            ? ConfigKey(nameof(options.BackupEncryptionKey))
            : null;

    // The store's messages use property names. Replace them with configuration keys, which is what the user wrote.
    private string ReplaceNamesWithConfigKeys(string message, IEnumerable<string> validKeys) => Regex.Replace(
        message, @"(?<![\w:])[A-Z]\w+", word => validKeys.Contains(word.Value, StringComparer.Ordinal) ? ConfigKey(word.Value) : word.Value);

    private string ConfigKey(string name) => $"{options.SectionPath}:{name}";

    // Checks the paths as the user wrote them. With the content root prepended, any text would look like a local path.
    private IEnumerable<string> FindPathErrors() => new[]
    {
        LocalPathValidator.FindErrorUnlessExists(
            ConfigKey(nameof(options.DataDirectory)), options.Storage is null ? options.DataDirectory : null, contentRoot),
        LocalPathValidator.FindErrorUnlessExists(ConfigKey(nameof(options.LogDirectory)), options.LogDirectory, contentRoot),
        LocalPathValidator.FindError(ConfigKey("Backup:Folder"), BucketUrlResolver.PathOrNull(options.Backup?.Folder)),
        LocalPathValidator.FindErrorUnlessExists(ConfigKey("Restore:Folder"), BucketUrlResolver.PathOrNull(options.Restore?.Folder), contentRoot),
        BucketUrlResolver.GetValidationError(ConfigKey("Backup:Folder"), options.Backup?.Folder),
        BucketUrlResolver.GetValidationError(ConfigKey("Restore:Folder"), options.Restore?.Folder),
    }.OfType<string>();

    private string ResolvePath(string path) => Path.GetFullPath(path, contentRoot);

    private string? ResolvePathOrNull(string? path) => string.IsNullOrWhiteSpace(path) ? null : ResolvePath(path);

    private string? ResolvePathOrUrl(string? folder) => BucketUrlResolver.IsBucketUrl(folder) ? folder : ResolvePathOrNull(folder);

    // The cluster name may contain path separators or other characters that are invalid in a file name.
    private string DefaultDirectory(string clusterId, NodeId self) =>
        Path.Combine(options.DefaultDirectoryParent, $"{string.Concat(clusterId.Select(c => char.IsAsciiLetterOrDigit(c) ? c : '-'))}-{self}");

    private IReadOnlyDictionary<NodeId, EndPoint> ReadMembers()
    {
        try
        {
            return MemberEndPoint.ParseMembers(options.Members ?? "");
        }
        catch (FormatException error)
        {
            // The message begins with the invalid entry in quotes.
            string reason = Regex.Replace(
                error.Message, "(?<=^').*(?=')", static entry => SecretRedactor.Redact(entry.Value), RegexOptions.Singleline);
            _errors.Add($"{ConfigKey(nameof(options.Members))} cannot be read: {reason}");
            return new Dictionary<NodeId, EndPoint>();
        }
    }

    private NodeId FindOwnNodeId(IReadOnlyDictionary<NodeId, EndPoint> members)
    {
        if (options.NodeId != 0 || _errors.Count > 0)
            return new NodeId(options.NodeId);
        if (members.Count == 0)
        {
            if (IsJoining)
                _errors.Add($"{ConfigKey(nameof(options.NodeId))} is missing. Set it to an ID that no member of the cluster has ever had.");
            return new NodeId(1);
        }
        NodeId[] matches =
        [
            .. members.Where(member => member.Value is DnsEndPoint { Host: var host } && IsThisMachine(host)).Select(member => member.Key),
        ];
        if (matches is [var self])
            return self;
        _errors.Add($"{ConfigKey(nameof(options.NodeId))} is missing, and the host name {hostName} does not match exactly one member. "
            + $"Set it to this replica's ID, one of {string.Join(", ", members.Keys.Order())}.");
        return new NodeId(1);
    }

    private bool IsThisMachine(string host) =>
        host.Equals(hostName, StringComparison.OrdinalIgnoreCase) || host.StartsWith(hostName + ".", StringComparison.OrdinalIgnoreCase);

    private IPEndPoint? ChooseListenAddress(EndPoint? ownAddress, bool mustListen)
    {
        if (options.Listen is { } text)
            return ReadListenAddress(nameof(options.Listen), text);
        if (!mustListen || options.OpenTransport is not null || options.Connections is not null || options.ListenSocket is not null
            || ownAddress is null)
            return null;
        return ToIPEndPoint(ownAddress) ?? new IPEndPoint(IPAddress.Any, ((DnsEndPoint)ownAddress).Port);
    }

    private IPEndPoint[] ReadExtraListenAddresses() =>
    [
        .. (options.AlsoListen ?? "").Split([',', ';'], StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)
            .Select(text => ReadListenAddress(nameof(options.AlsoListen), text)).OfType<IPEndPoint>(),
    ];

    private IPEndPoint? ReadListenAddress(string name, string text)
    {
        if (ReadAddress(name, text) is not { } address)
            return null;
        if (ToIPEndPoint(address) is { } listenAddress)
            return listenAddress;
        _errors.Add(
            $"{ConfigKey(name)} is '{SecretRedactor.Redact(text)}', but must be an IP address of this machine with a port, such as 0.0.0.0:7001.");
        return null;
    }

    private static IPEndPoint? ToIPEndPoint(EndPoint address) => address switch
    {
        IPEndPoint ip => ip,
        DnsEndPoint { Host: var host, Port: var port } when host.Equals("localhost", StringComparison.OrdinalIgnoreCase) =>
            new IPEndPoint(IPAddress.Loopback, port),
        _ => null,
    };

    private EndPoint? ReadAddress(string name, string? text)
    {
        if (string.IsNullOrEmpty(text))
            return null;
        if (AddressParser.Parse(text) is { } address)
            return address;
        _errors.Add($"{ConfigKey(name)} is '{SecretRedactor.Redact(text)}', but must be {AddressParser.ExpectedFormat}.");
        return null;
    }

    private PemCertificateSource? ReadCertificates(ILoggerFactory? loggerFactory)
    {
        (string Name, string? Path)[] files =
        [
            (nameof(options.CertificateFile), options.CertificateFile),
            (nameof(options.CertificateKeyFile), options.CertificateKeyFile),
            (nameof(options.TrustedRootsFile), options.TrustedRootsFile),
        ];
        string[] missingKeys = [.. files.Where(file => string.IsNullOrEmpty(file.Path)).Select(file => ConfigKey(file.Name))];
        if (missingKeys.Length == files.Length)
            return null;
        if (missingKeys.Length > 0)
        {
            _errors.Add($"{string.Join(" and ", missingKeys)} is missing: TLS needs the certificate, its key and the trusted roots.");
            return null;
        }
        if (files.Select(file => SecretFileValidator.FindError(ConfigKey(file.Name), file.Path, contentRoot)).OfType<string>()
            .ToArray() is [_, ..] fileErrors)
        {
            _errors.AddRange(fileErrors);
            return null;
        }
        try
        {
            return new PemCertificateSource(
                ResolvePath(files[0].Path!), ResolvePath(files[1].Path!), ResolvePath(files[2].Path!), options.TimeProvider,
                GuardedLogger.Create(loggerFactory, typeof(KeyValueStore).FullName!));
        }
        catch (RaftKvException unreadable)
        {
            _errors.Add(
                $"{ConfigKey(files[0].Name)}, {ConfigKey(files[1].Name)} and {ConfigKey(files[2].Name)} cannot be used: {unreadable.Message}");
            return null;
        }
    }
}
