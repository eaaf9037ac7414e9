using RaftKv.Hosting.Setup;
using RaftKv.Node;

namespace RaftKv.Hosting.Nodes;

/// <summary>
/// Converts <see cref="HostedNodeOptions"/> to <see cref="RaftNodeOptions"/>. The options that a store has too pass through
/// <see cref="StoreOptionsConverter"/>, so paths, addresses and certificates follow the same rules.
/// </summary>
internal static class NodeOptionsConverter
{
    /// <summary>Returns the options that a store has too.</summary>
    public static RaftKvOptions ToSharedOptions(HostedNodeOptions options)
    {
        RaftKvOptions sharedOptions = OptionsPropertyTable<HostedNodeOptions>.CopyMatchingOptionsTo(options, new RaftKvOptions
        {
            SectionPath = HostedNodeOptions.SectionName,
            SectionParser = options.SectionParser,
            // A separate folder keeps a node from opening the files of a former store with the same cluster name.
            DefaultDirectoryParent = Path.Combine("data", "nodes"),
        });
        sharedOptions.ClusterId ??= new HostedNodeOptions().ClusterId;
        sharedOptions.ParseErrors.AddRange(options.ParseErrors);
        sharedOptions.EmptySettings.UnionWith(options.EmptySettings);
        TestOptionOverrides.ApplyInMemoryMode(sharedOptions);
        return sharedOptions;
    }

    /// <summary>Combines the converted shared options with those that only a node has.</summary>
    public static RaftNodeOptions ToNodeOptions(HostedNodeOptions options, KeyValueStoreOptions convertedOptions) =>
        OptionsPropertyTable<KeyValueStoreOptions>.CopyMatchingOptionsTo(
            convertedOptions, OptionsPropertyTable<HostedNodeOptions>.CopyMatchingOptionsTo(
                options, new RaftNodeOptions { NewStoreChecks = convertedOptions.NewStoreChecks }));
}
