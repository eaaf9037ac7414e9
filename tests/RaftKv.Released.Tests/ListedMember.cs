using System.Globalization;
using System.Net;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Released.Tests;

/// <summary>One of three stores with <c>Members</c>. It uses the released API only, so it also runs with a release's libraries.</summary>
internal static class ListedMember
{
    /// <returns>
    /// A function that takes <c>put KEY</c>, <c>lead</c>, <c>keys</c> or <c>stop</c>. It returns null if the call fails, and otherwise a text.
    /// </returns>
    public static async Task<Func<string, Task<string?>>> StartAsync(string directory, long member, string members, string secret)
    {
        IReadOnlyDictionary<NodeId, EndPoint> addresses = MemberEndPoint.ParseMembers(members);
        KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions
        {
            DataDirectory = Path.Combine(directory, member.ToString(CultureInfo.InvariantCulture)),
            NodeId = new NodeId(member),
            Members = addresses,
            Listen = (IPEndPoint)addresses[new NodeId(member)],
            SharedSecret = secret.Length > 0 ? secret : null,
            LogSegmentBytes = 1 << 20,
            RequestTimeout = TimeSpan.FromSeconds(30),
        });
        return async request =>
        {
            try
            {
                if (request == "keys")
                    return string.Join(' ', (await store.RangeAsync(KeyRange.Prefix("key-"))).Items.Select(static pair => pair.KeyText));
                await (request.Split(' ') switch
                {
                    ["put", var key] => store.PutAsync(key, "").AsTask(),
                    ["lead"] => store.Members.MoveLeaderAsync(new NodeId(member)),
                    _ => store.DisposeAsync().AsTask(),
                });
                return "done";
            }
            catch (Exception e) when (e is RaftKvException or ObjectDisposedException)
            {
                return null;
            }
        };
    }
}
