using System.Globalization;
using System.Text.Json;
using System.Text.RegularExpressions;
using RaftKv.EtcdFiles.Messages;

namespace RaftKv.EtcdFiles.Members;

/// <summary>
/// Reads the members from a <c>.snap</c> file. etcd writes one at each log snapshot. It contains the v2 store, which includes the members.
/// </summary>
internal static class SnapFileMemberReader
{
    private const int LearnersFieldNumber = 2;

    // v2 keys are nested directories, so allow more than the default depth.
    private static readonly JsonDocumentOptions JsonOptions = new() { MaxDepth = 256 };

    /// <summary>Reads the newest file that the log refers to and whose checksum is valid. Returns null if there is none.</summary>
    /// <param name="folder">The folder of the <c>.snap</c> files.</param>
    /// <param name="validSnapshots">The snapshot positions that are valid according to the log. A crash can leave files for other positions.</param>
    /// <returns>The snapshot's index, and the members at that index.</returns>
    public static (ulong Index, EtcdMembership Members)? ReadNewest(string folder, IReadOnlyList<(ulong Index, ulong Term)> validSnapshots)
    {
        foreach (string path in Directory.GetFiles(folder, "*.snap").OrderDescending(StringComparer.Ordinal))
        {
            Match fileNameMatch = Regex.Match(Path.GetFileName(path), "^([0-9a-f]{16})-([0-9a-f]{16})\\.snap$");
            if (!fileNameMatch.Success)
                continue;
            (ulong term, ulong index) = (ParseHex(fileNameMatch.Groups[1]), ParseHex(fileNameMatch.Groups[2]));
            if (validSnapshots.Contains((index, term)) && TryRead(path) is { } membership)
                return (index, membership);
        }
        return null;
    }

    private static ulong ParseHex(Group digits) => ulong.Parse(digits.ValueSpan, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);

    private static EtcdMembership? TryRead(string path)
    {
        byte[] bytes = File.ReadAllBytes(path);
        (ulong checksum, byte[] snapshot) = (0, []);
        ProtoReader fileReader = new(bytes);
        while (fileReader.MoveNext())
        {
            checksum = fileReader.FieldNumber == 1 ? fileReader.NumberValue : checksum;
            snapshot = fileReader.FieldNumber == 2 ? fileReader.Bytes.ToArray() : snapshot;
        }
        if (fileReader.IsMalformed || snapshot.Length == 0 || checksum != Crc32C.Compute(snapshot))
            return null;
        EtcdMembership? membership = Parse(FindField(snapshot, 1).ToArray());
        // etcd's member list loses the learner flag when a member's URLs change. So take the flag from the snapshot's Raft configuration.
        ProtoReader confState = new(FindField(FindField(snapshot, 2), 1));
        while (membership is not null && confState.MoveNext())
        {
            ulong id = confState.NumberValue;
            if (confState.FieldNumber == LearnersFieldNumber && membership.Members.FirstOrDefault(member => member.Id == id) is { } learner)
                membership.Add(learner with { IsLearner = true });
        }
        return membership;
    }

    private static ReadOnlySpan<byte> FindField(ReadOnlySpan<byte> message, int fieldNumber)
    {
        ProtoReader fieldReader = new(message);
        while (fieldReader.MoveNext())
        {
            if (fieldReader.FieldNumber == fieldNumber)
                return fieldReader.Bytes;
        }
        return default;
    }

    private static EtcdMembership? Parse(byte[] json)
    {
        try
        {
            using JsonDocument v2Store = JsonDocument.Parse(json, JsonOptions);
            JsonElement root = GetPropertyOrDefault(v2Store.RootElement, "Root");
            EtcdMembership membership = new();
            AddV2Keys(membership.V2Keys, V2StoreKeyTracker.RootPrefix[..^1], GetPropertyOrDefault(GetPropertyOrDefault(root, "Children"), "1"));
            JsonElement cluster = GetPropertyOrDefault(GetPropertyOrDefault(root, "Children"), "0");
            foreach (JsonProperty member in EnumerateChildNodes(GetPropertyOrDefault(GetPropertyOrDefault(cluster, "Children"), "members")))
                membership.Add(ReadMember(member));
            foreach (JsonProperty removedMember in EnumerateChildNodes(
                GetPropertyOrDefault(GetPropertyOrDefault(cluster, "Children"), "removed_members")))
                membership.Remove(ParseId(removedMember));
            membership.Version = GetPropertyOrDefault(
                GetPropertyOrDefault(GetPropertyOrDefault(cluster, "Children"), "version"), "Value") is { ValueKind: JsonValueKind.String } version
                ? version.GetString()
                : null;
            return membership;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    // Only directories have a Children object, which may be empty.
    private static void AddV2Keys(V2StoreKeyTracker keys, string path, JsonElement node)
    {
        if (GetPropertyOrDefault(node, "Children").ValueKind == JsonValueKind.Object)
        {
            foreach (JsonProperty child in EnumerateChildNodes(node))
                AddV2Keys(keys, $"{path}/{child.Name}", child.Value);
        }
        else if (path.Length >= V2StoreKeyTracker.RootPrefix.Length)
        {
            keys.Add(
                path,
                GetPropertyOrDefault(node, "ExpireTime") is { ValueKind: JsonValueKind.String } time
                    && time.TryGetDateTimeOffset(out DateTimeOffset expiresAt)
                    ? Math.Max(0, (expiresAt - DateTimeOffset.UnixEpoch).Ticks) * TimeSpan.NanosecondsPerTick
                    : 0);
        }
    }

    private static EtcdMemberInfo ReadMember(JsonProperty node)
    {
        EtcdMemberInfo member = new() { Id = ParseId(node) };
        foreach (string part in (string[])["raftAttributes", "attributes"])
        {
            if (GetPropertyOrDefault(
                GetPropertyOrDefault(GetPropertyOrDefault(node.Value, "Children"), part), "Value") is not { ValueKind: JsonValueKind.String } text)
                continue;
            using JsonDocument? document = EtcdMemberSerializer.TryParse(System.Text.Encoding.UTF8.GetBytes(text.GetString()!));
            member = document is null ? member : EtcdMemberSerializer.MergeJsonFields(member, document.RootElement);
        }
        return member;
    }

    private static ulong ParseId(JsonProperty node) =>
        ulong.TryParse(node.Name, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ulong id) ? id : throw new JsonException();

    private static JsonElement GetPropertyOrDefault(JsonElement parent, string name) =>
        parent.ValueKind == JsonValueKind.Object && parent.TryGetProperty(name, out JsonElement child) ? child : default;

    private static JsonElement.ObjectEnumerator EnumerateChildNodes(JsonElement directory) =>
        GetPropertyOrDefault(directory, "Children") is { ValueKind: JsonValueKind.Object } children ? children.EnumerateObject() : default;
}
