using RaftKv.Raft;
using RaftKv.Storage.Mvcc;
using RaftKv.Testing.Disk;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>Compacted versions are visited in revision order, however little memory the sort has.</summary>
public class BoundedVersionSorterTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(700)]
    [InlineData(20_000)]
    [InlineData(1 << 30)]
    public void Compacted_versions_are_visited_in_the_order_of_their_puts(long sortBytes)
    {
        SplittableRandom random = new(1);
        using MvccStore store = MvccStore.Open(new SimulatedDisk(random.Fork("disk")).Root, DumpTests.Options);
        List<(string Key, string Value)> current = [];
        DumpTests.Write(store, 200, (batch, _) =>
        {
            for (int put = 0; put < 3; put++)
            {
                byte[] key = [(byte)put, (byte)random.Next(100), .. new byte[put * 40]];
                byte[] value = new byte[random.Next(random.Chance(0.8) ? 100 : 3000)];
                random.NextBytes(value);
                batch.Put(key, value);
                current.RemoveAll(pair => pair.Key == Convert.ToHexString(key));
                current.Add((Convert.ToHexString(key), Convert.ToHexString(value)));
            }
        });
        DumpTests.Write(store, 1, (batch, _) => batch.Compact(batch.Revision));

        List<(string Key, string Value)> visited = [];
        using MvccReadTransaction view = store.BeginRead();
        view.ReadVersions((in version) => visited.Add((Convert.ToHexString(version.Key), Convert.ToHexString(version.Value))), sortBytes);

        Assert.Equal(current, visited);
    }
}
