using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Node.Start;

namespace RaftKv.Hosting.Setup;

/// <summary>Finds the signs that a new member of an application would be a second store beside the one that the user means.</summary>
/// <param name="provider">The application's services.</param>
/// <param name="options">The member's options, before a default directory is reserved.</param>
/// <param name="directory">Its data directory.</param>
internal sealed class NewStoreInspector(IServiceProvider provider, RaftKvOptions options, string? directory)
{
    // The kubelet sets this variable in every container.
    private const string PodVariable = "KUBERNETES_SERVICE_HOST";

    private readonly IHostEnvironment? _environment = provider.GetService<IHostEnvironment>();
    private readonly string _prefix = $"{options.SectionPath}:";

    private string ContentRoot => _environment?.ContentRootPath ?? AppContext.BaseDirectory;

    private bool IsDefaultDirectory => options.DataDirectory is null;

    private bool RunsInPod =>
        !string.IsNullOrEmpty(provider.GetService<IConfiguration>()?[PodVariable] ?? Environment.GetEnvironmentVariable(PodVariable));

    /// <summary>Returns the stores in a folder that are named like default directories.</summary>
    public static string[] FindDefaultStores(string folder) => Directory.Exists(folder)
        ? [.. Directory.EnumerateDirectories(folder, "*-*", new EnumerationOptions())
            .Where(static path => char.IsAsciiDigit(path[^1]) && WithoutNumber(path)[^1] == '-' && HoldsStore(path)).Order(StringComparer.Ordinal)]
        : [];

    public NewStoreChecks CreateChecks() => new()
    {
        SettingPrefix = _prefix,
        ReasonToExpectMembers = FindReasonToExpectMembers(),
        DirectoryObjection = directory is null ? null : FindDirectoryObjection(directory),
        FindBootstrapObjection = directory is not null && IsDefaultDirectory && options.Restore is null
            ? CreateUnclaimedStoreCheck(Path.GetDirectoryName(directory)!)
            : null,
    };

    private static bool HoldsStore(string path) => File.Exists(Path.Combine(path, IdentityFile.FileName));

    private static string WithoutNumber(string path) => path.AsSpan().TrimEnd("0123456789").ToString();

    private bool IsBlank(string name, string? value) => value is null ? options.EmptySettings.Contains(name) : ListSettingReader.IsBlank(value);

    // The first member of a cluster that grows has nobody to join through, and usually has the default ID.
    private string? FindReasonToExpectMembers() =>
        IsBlank(nameof(options.Peers), options.Peers) ? $"{_prefix}Peers is blank"
        : options.SectionParser.BlankListReason is { } boundListReason ? boundListReason
        : IsBlank(nameof(options.Members), options.Members) ? $"{_prefix}Members is blank"
        : IsBlank(nameof(options.JoinThrough), options.JoinThrough) && options.NodeId > 1 ? $"{_prefix}JoinThrough is blank"
        : RunsInPod && _environment?.IsDevelopment() != true ? "the application runs in a Kubernetes pod"
        : null;

    private string? FindDirectoryObjection(string path)
    {
        if (IsBlank(nameof(options.DataDirectory), options.DataDirectory))
        {
            return $"{_prefix}DataDirectory is blank, as from an unset variable. Set it to the directory that has the data. To start empty, set "
                + "it to a new directory, or remove the setting";
        }
        // A content root that the application has chosen is the same at every start.
        if (Path.IsPathRooted(options.DataDirectory) || !ProgramFolders.AreSame(ContentRoot, Environment.CurrentDirectory))
            return null;
        string relativePath = Path.GetRelativePath(ContentRoot, path);
        if (ProgramFolders.Find().SelectMany(folder => FindStoresMissingHere(folder, relativePath)).FirstOrDefault() is { } otherStore)
        {
            return $"the program has a store in {otherStore}, and was now started from another working directory. To use that store, start the "
                + $"program where it ran before, or set {_prefix}DataDirectory to that path. To start empty, set it to the absolute path of a new "
                + "directory";
        }
        return IsDefaultDirectory && !ProgramFolders.Contains(ContentRoot) && FindDefaultStores(Path.GetDirectoryName(path)!) is []
            ? $"the working directory {ContentRoot} holds neither the program nor its project, and the next start may have another one. If the "
                + $"program has data, start it where it ran before, or set {_prefix}DataDirectory to that data. To start empty, set "
                + $"{_prefix}DataDirectory to a new directory"
            : null;
    }

    // Any default directory counts, because the other working directory may have an appsettings.json with another ClusterId.
    private IEnumerable<string> FindStoresMissingHere(string folder, string relativePath) =>
        (IsDefaultDirectory ? FindDefaultStores(Path.Combine(folder, options.DefaultDirectoryParent)) : [Path.GetFullPath(relativePath, folder)])
        .Where(store => HoldsStore(store) && !HoldsStore(Path.Combine(ContentRoot, Path.GetRelativePath(folder, store))));

    private Func<string?> CreateUnclaimedStoreCheck(string folder)
    {
        // Replicas on one machine have directories that differ only in their number.
        (string Directory, bool HasReplicas)[] claims =
        [
            .. provider.GetServices<RegisteredMember>().Select(member => member.GetOptions(provider)).Select(member => (
                Path.TrimEndingDirectorySeparator(RaftKvOptionsValidator.CreateConverter(member, _environment).FindDataDirectory()),
                new[] { member.Members, member.Peers, member.JoinThrough }.Any(static list => list is not null && !ListSettingReader.IsBlank(list))
                    || member is { PeerSource: not null } or { JoinsExisting: true })),
        ];
        bool IsClaimed(string store) =>
            claims.Any(claim => claim.Directory == store || (claim.HasReplicas && WithoutNumber(claim.Directory) == WithoutNumber(store)));
        return () => FindDefaultStores(folder).Where(store => !IsClaimed(store)).ToArray() is [_, ..] stores
            ? $"the application has data in {string.Join(", ", stores)} that its settings do not use. The default directory is named after ClusterId "
                + $"and NodeId. To use that data, change them back, or set {_prefix}DataDirectory to it. To start empty, set {_prefix}DataDirectory "
                + $"to a new directory, or move that data out of {folder}"
            : null;
    }
}
