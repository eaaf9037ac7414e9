using System.Net;
using Microsoft.Extensions.Configuration;
using RaftKv.Hosting;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Tidy;

/// <summary>This project uses the source-generated configuration binder, as a trimmed application does.</summary>
public sealed class GeneratedBinderTests
{
    [Fact]
    public void The_generated_binder_skips_no_setting_of_the_options()
    {
        IConfiguration configuration = new ConfigurationBuilder().AddInMemoryCollection(new Dictionary<string, string?>
        {
            ["DataDirectory"] = "data", ["NodeId"] = "2", ["Listen"] = "127.0.0.1:7002", ["Members"] = "1=127.0.0.1:7001,2=127.0.0.1:7002",
            ["RequestTimeout"] = "00:00:07", ["HistoryTimeMax"] = "24:00:00", ["Peers"] = "a:1", ["Backup:Folder"] = "saved",
        }).Build();
        (NodeId, IPEndPoint?, int) addresses = (new NodeId(2), IPEndPoint.Parse("127.0.0.1:7002"), 2);

        KeyValueStoreOptions store = configuration.Get<KeyValueStoreOptions>()!;
        RaftNodeOptions node = configuration.Get<RaftNodeOptions>()!;
        RaftKvOptions hosted = configuration.Get<RaftKvOptions>()!;

        Assert.Equal(addresses, (store.NodeId, store.Listen, store.Members.Count));
        Assert.Equal(addresses, (node.NodeId, node.Listen, node.Members.Count));
        Assert.Equal((TimeSpan.FromDays(1), TimeSpan.FromDays(1)), (store.HistoryTimeMax, hosted.HistoryTimeMax));
        Assert.Equal(("saved", "saved"), (store.Backup?.Folder, hosted.Backup?.Folder));
        Assert.All(
            (MemberOptionsBase[])[store, node, hosted],
            options => Assert.Equal(("data", "a:1", TimeSpan.FromSeconds(7)), (options.DataDirectory, options.Peers, options.RequestTimeout)));
    }
}
