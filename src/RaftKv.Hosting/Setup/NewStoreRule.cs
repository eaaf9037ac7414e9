using Microsoft.Extensions.Hosting;
using RaftKv.Node.Start;

namespace RaftKv.Hosting.Setup;

/// <summary>Outside Development, a member bootstraps on disk only if the application says where and with whom.</summary>
/// <remarks>Nothing local tells a first start from a new release folder, a container without a volume, or a second replica.</remarks>
internal static class NewStoreRule
{
    /// <param name="options">The member's options, before a default directory is reserved.</param>
    /// <param name="environment">The application's environment. Without one, the rule applies.</param>
    public static NewStoreChecks CreateChecks(RaftKvOptions options, IHostEnvironment? environment)
    {
        string prefix = $"{options.SectionPath}:";
        string? missingSettings = environment?.IsDevelopment() == true || options.Storage is MemoryDirectory
            ? null
            : DescribeMissingSettings(options, environment?.ApplicationName);
        return new NewStoreChecks
        {
            SettingPrefix = prefix,
            MissingSettings = missingSettings,
            FindBootstrapObjection = missingSettings is null ? null : () => missingSettings,
            // The first member of a cluster that grows has nobody to join through, and usually has the default ID.
            ReasonToExpectMembers = IsBlank(nameof(options.Peers), options.Peers) ? $"{prefix}Peers is blank"
                : IsBlank(nameof(options.Members), options.Members) ? $"{prefix}Members is blank"
                : IsBlank(nameof(options.JoinThrough), options.JoinThrough) && options.NodeId > 1 ? $"{prefix}JoinThrough is blank"
                : options.SectionParser.BlankListReason,
            DirectoryObjection = options.Storage is null && IsBlank(nameof(options.DataDirectory), options.DataDirectory)
                ? $"{prefix}DataDirectory is blank, as from an unset variable. Set it to the directory that has the data. To start empty, set it "
                    + "to the absolute path of a new directory"
                : null,
            DirectoryAccepted = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously),
        };

        bool IsBlank(string name, string? value) => value is null ? options.EmptySettings.Contains(name) : ListSettingReader.IsBlank(value);
    }

    /// <summary>Returns the missing settings, ready to paste, as a clause without a final period.</summary>
    /// <param name="options">The member's options.</param>
    /// <param name="directory">The directory to suggest.</param>
    public static string DescribeSettings(RaftKvOptions options, string directory)
    {
        string settings = $"\"DataDirectory\": \"{directory.Replace('\\', '/')}\"{(NamesMembers(options) ? "" : ", \"Voters\": 1")}";
        return $"outside the Development environment, the settings must say where the data is kept and which members share it. Add "
            + $"\"{options.SectionPath}\": {{ {settings} }} to appsettings.json. The absolute path must outlast a deployment: use the directory that "
            + "has the data, or a new one to start empty. "
            + (NamesMembers(options)
                ? ""
                : "Voters=1 confirms a single replica. For several, set Peers instead, and remove Voters when you add Peers. ")
            + $"To try the application, set DOTNET_ENVIRONMENT=Development. For tests, set {options.SectionPath}:InMemory to true";
    }

    private static bool NamesMembers(RaftKvOptions options) => options is { PeerSource: not null } or { JoinsExisting: true }
        || Array.Exists([options.Peers, options.Members, options.JoinThrough], static list => !ListSettingReader.IsBlank(list ?? ""));

    private static string? DescribeMissingSettings(RaftKvOptions options, string? applicationName)
    {
        bool isPathAbsolute = Path.IsPathFullyQualified(options.DataDirectory ?? "");
        bool saysWhere = isPathAbsolute || options is { Restore: not null } or { Storage: not null };
        if (saysWhere && (NamesMembers(options) || options.Voters == 1))
            return null;
        // The example lies outside the program's folder, which the next release replaces.
        return DescribeSettings(options, isPathAbsolute ? options.DataDirectory! : Path.Join(
            OperatingSystem.IsWindows() ? "C:/ProgramData" : "/var/lib", applicationName, options.ClusterId ?? "raftkv"));
    }
}
