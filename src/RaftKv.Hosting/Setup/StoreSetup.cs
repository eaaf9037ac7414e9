using System.Net;
using System.Text.RegularExpressions;
using Microsoft.Extensions.Logging;
using RaftKv.Backups;
using RaftKv.Node;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Hosting.Setup;

/// <summary>Converts <see cref="RaftKvOptions"/> to <see cref="KeyValueStoreOptions"/>, and reports invalid settings.</summary>
/// <param name="options">The application's options.</param>
/// <param name="contentRoot">The base directory for relative paths.</param>
/// <param name="hostName">This machine's host name.</param>
internal sealed class StoreSetup(RaftKvOptions options, string contentRoot, string hostName)
{
    private readonly List<string> _mistakes = [.. options.Unreadable];

    /// <summary>Returns one message for each invalid setting. Each message includes the configuration key.</summary>
    public IReadOnlyList<string> FindMistakes()
    {
        _mistakes.AddRange(PathMistakes());
        if (_mistakes.Count > 0)
            return _mistakes;
        KeyValueStoreOptions store = Make(null);
        // Skip the store's validation after a conversion error, because it would report the same problem again in other words.
        return _mistakes.Count > 0 ? _mistakes : [.. store.FindMistakes().Select(Keyed)];
    }

    /// <summary>Creates the store's options.</summary>
    public KeyValueStoreOptions Make(ILoggerFactory? logs)
    {
        IReadOnlyDictionary<NodeId, EndPoint> members = ReadMembers();
        NodeId self = FindSelf(members);
        EndPoint? address = ReadAddress(nameof(options.Address), options.Address);
        string cluster = options.ClusterId ?? new KeyValueStoreOptions().ClusterId;
        return SettingTable<RaftKvOptions>.PassDown(options, new KeyValueStoreOptions
        {
            DataDirectory = options.Storage is null ? Place(options.DataDirectory ?? DefaultDirectory(cluster, self)) : null,
            LogDirectory = PlaceOrNone(options.LogDirectory),
            ClusterId = cluster,
            NodeId = self,
            Members = members,
            Listen = FindListen(members.GetValueOrDefault(self) ?? address, isNeeded: members.Count > 1 || IsJoining),
            AlsoListen = ReadAlsoListen(),
            JoinThrough = ReadAddress(nameof(options.JoinThrough), options.JoinThrough),
            Address = address,
            Certificates = options.Certificates ?? ReadCertificates(logs),
            Backup = options.Backup is { } backup ? backup with { Folder = PlaceOrUrl(backup.Folder) } : null,
            Restore = options.Restore is { } restore ? restore with { Folder = PlaceOrUrl(restore.Folder) } : null,
            LoggerFactory = logs,
        }, nameof(options.DataDirectory), nameof(options.LogDirectory), nameof(options.ClusterId), nameof(options.Certificates),
            nameof(options.Backup), nameof(options.Restore));
    }

    private bool IsJoining => options.JoinsExisting || options.JoinThrough is not null;

    // The store's messages use property names. Replace them with configuration keys, which is what the user wrote.
    private string Keyed(string sentence) => Regex.Replace(
        sentence, @"(?<![\w:])[A-Z]\w+", word => OptionsReader.Keys.Contains(word.Value, StringComparer.Ordinal) ? Key(word.Value) : word.Value);

    private string Key(string name) => $"{options.Section}:{name}";

    // Checks the paths as the user wrote them. With the content root prepended, any text would look like a local path.
    private IEnumerable<string> PathMistakes() => new[]
    {
        PathText.MistakeUnlessPresent(Key(nameof(options.DataDirectory)), options.Storage is null ? options.DataDirectory : null, contentRoot),
        PathText.MistakeUnlessPresent(Key(nameof(options.LogDirectory)), options.LogDirectory, contentRoot),
        PathText.Mistake(Key("Backup:Folder"), BucketUrl.PathOrNull(options.Backup?.Folder)),
        PathText.MistakeUnlessPresent(Key("Restore:Folder"), BucketUrl.PathOrNull(options.Restore?.Folder), contentRoot),
        BucketUrl.Mistake(Key("Backup:Folder"), options.Backup?.Folder),
        BucketUrl.Mistake(Key("Restore:Folder"), options.Restore?.Folder),
    }.OfType<string>();

    private string Place(string path) => Path.GetFullPath(path, contentRoot);

    private string? PlaceOrNone(string? path) => string.IsNullOrWhiteSpace(path) ? null : Place(path);

    private string? PlaceOrUrl(string? folder) => BucketUrl.Is(folder) ? folder : PlaceOrNone(folder);

    // The cluster name may contain path separators or other characters that are invalid in a file name.
    private static string DefaultDirectory(string cluster, NodeId self) =>
        Path.Combine("data", $"{string.Concat(cluster.Select(c => char.IsAsciiLetterOrDigit(c) ? c : '-'))}-{self}");

    private IReadOnlyDictionary<NodeId, EndPoint> ReadMembers()
    {
        try
        {
            return MemberEndPoint.ParseMembers(options.Members ?? "");
        }
        catch (FormatException wrong)
        {
            // The message begins with the invalid entry in quotes.
            string reason = Regex.Replace(wrong.Message, "(?<=^').*(?=')", static entry => SecretText.Show(entry.Value), RegexOptions.Singleline);
            _mistakes.Add($"{Key(nameof(options.Members))} cannot be read: {reason}");
            return new Dictionary<NodeId, EndPoint>();
        }
    }

    private NodeId FindSelf(IReadOnlyDictionary<NodeId, EndPoint> members)
    {
        if (options.NodeId != 0 || _mistakes.Count > 0)
            return new NodeId(options.NodeId);
        if (members.Count == 0)
        {
            if (IsJoining)
                _mistakes.Add($"{Key(nameof(options.NodeId))} is missing. Set it to an ID that no member of the cluster has ever had.");
            return new NodeId(1);
        }
        NodeId[] called =
        [
            .. members.Where(member => member.Value is DnsEndPoint { Host: var host } && IsThisMachine(host)).Select(member => member.Key),
        ];
        if (called is [var self])
            return self;
        _mistakes.Add($"{Key(nameof(options.NodeId))} is missing, and the host name {hostName} does not match exactly one member. "
            + $"Set it to this replica's ID, one of {string.Join(", ", members.Keys.Order())}.");
        return new NodeId(1);
    }

    private bool IsThisMachine(string host) =>
        host.Equals(hostName, StringComparison.OrdinalIgnoreCase) || host.StartsWith(hostName + ".", StringComparison.OrdinalIgnoreCase);

    private IPEndPoint? FindListen(EndPoint? own, bool isNeeded)
    {
        if (options.Listen is { } text)
            return ReadLocal(nameof(options.Listen), text);
        if (!isNeeded || options.OpenTransport is not null || options.Connections is not null || options.ListenSocket is not null || own is null)
            return null;
        return Local(own) ?? new IPEndPoint(IPAddress.Any, ((DnsEndPoint)own).Port);
    }

    private IPEndPoint[] ReadAlsoListen() =>
    [
        .. (options.AlsoListen ?? "").Split([',', ';'], StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries)
            .Select(text => ReadLocal(nameof(options.AlsoListen), text)).OfType<IPEndPoint>(),
    ];

    private IPEndPoint? ReadLocal(string name, string text)
    {
        if (ReadAddress(name, text) is not { } given)
            return null;
        if (Local(given) is { } listen)
            return listen;
        _mistakes.Add($"{Key(name)} is '{SecretText.Show(text)}', but must be an IP address of this machine with a port, such as 0.0.0.0:7001.");
        return null;
    }

    private static IPEndPoint? Local(EndPoint address) => address switch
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
        if (AddressText.Parse(text) is { } address)
            return address;
        _mistakes.Add($"{Key(name)} is '{SecretText.Show(text)}', but must be {AddressText.Wanted}.");
        return null;
    }

    private PemCertificateSource? ReadCertificates(ILoggerFactory? logs)
    {
        (string Name, string? Path)[] files =
        [
            (nameof(options.CertificateFile), options.CertificateFile),
            (nameof(options.CertificateKeyFile), options.CertificateKeyFile),
            (nameof(options.TrustedRootsFile), options.TrustedRootsFile),
        ];
        string[] missing = [.. files.Where(file => string.IsNullOrEmpty(file.Path)).Select(file => Key(file.Name))];
        if (missing.Length == files.Length)
            return null;
        if (missing.Length > 0)
        {
            _mistakes.Add($"{string.Join(" and ", missing)} is missing: TLS needs the certificate, its key and the trusted roots.");
            return null;
        }
        if (files.Select(file => SecretFile.Mistake(Key(file.Name), file.Path, contentRoot)).OfType<string>().ToArray() is [_, ..] absent)
        {
            _mistakes.AddRange(absent);
            return null;
        }
        try
        {
            return new PemCertificateSource(
                Place(files[0].Path!), Place(files[1].Path!), Place(files[2].Path!), options.TimeProvider, logs?.CreateLogger<KeyValueStore>());
        }
        catch (RaftKvException unreadable)
        {
            _mistakes.Add($"{Key(files[0].Name)}, {Key(files[1].Name)} and {Key(files[2].Name)} cannot be used: {unreadable.Message}");
            return null;
        }
    }
}
