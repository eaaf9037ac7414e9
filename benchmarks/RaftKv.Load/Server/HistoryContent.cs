using System.Buffers.Binary;
using System.Text;
using RaftKv.EtcdFiles;
using RaftKv.EtcdFiles.Bolt;
using RaftKv.EtcdFiles.Snapshots;

namespace RaftKv.Load.Server;

/// <summary>A database in which keys were put over and over in any order.</summary>
/// <param name="revisions">How many puts there were.</param>
/// <param name="keys">How many keys.</param>
/// <param name="valueBytes">How long each value is.</param>
internal sealed class HistoryContent(int revisions, int keys, int valueBytes) : IEtcdContent
{
    public IReadOnlyDictionary<string, byte[]> Meta { get; } = new Dictionary<string, byte[]>();

    public void Write(string bucket, BoltWriter writer)
    {
        if (bucket != EtcdDatabase.Keys)
            return;
        KeyWriter versions = new(writer);
        int[] created = new int[keys];
        int[] counts = new int[keys];
        byte[] value = new byte[valueBytes];
        for (int at = 0; at < revisions; at++)
        {
            int key = (int)((uint)at * 2654435761L % keys);
            created[key] = created[key] == 0 ? at + 2 : created[key];
            BinaryPrimitives.WriteInt32LittleEndian(value, at);
            versions.Put((at + 2, 0), Encoding.ASCII.GetBytes($"/registry/things/{key:x8}"), value, created[key], ++counts[key], 0);
        }
    }
}
