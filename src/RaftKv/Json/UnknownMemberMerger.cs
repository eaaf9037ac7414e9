using System.Buffers;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace RaftKv;

/// <summary>Copies the members that a type does not know from a stored value into the value that replaces it.</summary>
/// <remarks>
/// Objects correspond by the name of their member or their dictionary key, unless their IDs differ. A position in a list identifies nothing, so
/// elements correspond if they are equal or have the same ID. So does an object that has left one place with an object that is new in another.
/// </remarks>
internal sealed class UnknownMemberMerger
{
    private readonly JsonEditor _editor;
    private readonly HashSet<int> _mergedPositions = [];
    private readonly List<Node> _removed = [];
    private readonly List<Node> _added = [];

    private UnknownMemberMerger(byte[] updated) => _editor = new(updated);

    /// <param name="stored">The value that is replaced. It need not be JSON.</param>
    /// <param name="updated">The new value, serialized.</param>
    /// <param name="value">The new value.</param>
    /// <param name="info">The contract of the new value.</param>
    /// <exception cref="JsonException">Something that is stored would be lost. The message quotes nothing of the values.</exception>
    public static byte[] Merge(ReadOnlyMemory<byte> stored, byte[] updated, object? value, JsonTypeInfo info)
    {
        using JsonDocument? storedDocument = JsonObjectView.TryParse(JsonCasingCorrector.Correct(stored, info) ?? stored, info.Options);
        using JsonDocument? updatedDocument = JsonObjectView.TryParse(updated, info.Options);
        if (storedDocument is null || updatedDocument is null)
            return updated;
        info = JsonMembers.WithoutNullable(info);
        Node root = new(storedDocument.RootElement, info);
        JsonObjectView.AllIn(root.Json, info).ForEach(ThrowIfReadIncompletely);
        if (info.Options.ReferenceHandler is { } references && references != ReferenceHandler.IgnoreCycles)
            return root.HasUnknownMembers ? throw CannotPlace(info, "reference IDs change with each write") : updated;
        UnknownMemberMerger merger = new(updated);
        merger.Merge(root, new Node(updatedDocument.RootElement, info, value));
        merger.MergeMovedObjects();
        return merger._editor.HasEdits ? merger._editor.ToArray() : updated;
    }

    // A stored value can have members that its type writes but cannot read. Writing back what was read would erase them.
    private static void ThrowIfReadIncompletely(JsonObjectView stored)
    {
        if (JsonTypeState.Of(stored.Info).WrittenOnly is not [_, ..] properties)
            return;
        JsonElement read = new Node(stored.Json, stored.Info).AsRead();
        foreach (JsonPropertyInfo property in properties)
        {
            // Without a setter, the member may be computed, and may differ for good reasons.
            if (stored.Json.TryGetProperty(property.Name, out JsonElement before) && !IsEmpty(before)
                && (!read.TryGetProperty(property.Name, out JsonElement after) || IsEmpty(after)
                    || (JsonTypeState.HasSetter(property) && !JsonElement.DeepEquals(before, after))))
            {
                throw new JsonException($"the stored {JsonMembers.NameWithoutArity(stored.Info.Type)}.{JsonMembers.ClrMemberNameOf(property)} "
                    + $"would be erased, because it {JsonTypeState.SetterAdvice}");
            }
        }

        static bool IsEmpty(JsonElement json) => Canonical(json) is "null" or "false" or "0" or "\"\"" or "[]" or "{}";
    }

    private static JsonException CannotPlace(JsonTypeInfo info, string reason) => new(
        $"a stored {JsonMembers.NameWithoutArity(info.Type)} has members that this build does not know, and they cannot be kept, because {reason}. "
        + "Make the change with a build that knows them. To discard them, replace the value with a plain put.");

    private static string Canonical(JsonElement json)
    {
        ArrayBufferWriter<byte> buffer = new();
        using (Utf8JsonWriter writer = new(buffer))
            json.WriteTo(writer);
        return Encoding.UTF8.GetString(buffer.WrittenSpan);
    }

    private void Merge(Node stored, Node updated)
    {
        if (stored.View is { } storedObject && updated.View is { } updatedObject)
        {
            if (storedObject.HasUnknownType && updatedObject.Info == stored.Info)
                throw CannotPlace(stored.Info, "it is of an unknown derived type");
            if (storedObject.Info == updatedObject.Info && !storedObject.HasUnknownType)
                MergeObject(storedObject, updatedObject, updated.Value);
        }
        else if (stored.Json.ValueKind != updated.Json.ValueKind || stored.Info.Type != updated.Info.Type || !JsonObjectView.IsContainer(stored.Json))
        {
            _removed.Add(stored);
            _added.Add(updated);
        }
        else if (JsonMembers.ElementInfoOf(stored.Info) is { Kind: not JsonTypeInfoKind.None } element)
        {
            object?[] items = updated.Value is null ? [] : [.. JsonMembers.ItemsOf(updated.Value, updated.Info).Cast<object?>()];
            if (stored.Json.ValueKind == JsonValueKind.Array)
            {
                MergeList(
                    [.. stored.Json.EnumerateArray().Select(json => new Node(json, element))],
                    [.. updated.Json.EnumerateArray().Select((json, index) => new Node(json, element, items.ElementAtOrDefault(index)))]);
            }
            else if (stored.Info.Kind == JsonTypeInfoKind.Dictionary)
            {
                MergeDictionary(stored.Json, updated.Json, element, items);
            }
            else if (stored.HasUnknownMembers)
            {
                throw CannotPlace(element, "its collection is polymorphic");
            }
        }
    }

    private void MergeObject(JsonObjectView stored, JsonObjectView updated, object? value)
    {
        ReadOnlySpan<byte> text = JsonMarshal.GetRawUtf8Value(updated.Json);
        int start = _editor.PositionOf(text);
        if (!_mergedPositions.Add(start))
            return;
        value = updated.Info.Type.IsInstanceOfType(value) ? value : null;
        List<(Node, Node)> places = [];
        foreach (JsonPropertyInfo property in JsonTypeState.Of(updated.Info).Restored.Union(JsonTypeState.Of(updated.Info).WrittenOnly))
        {
            if (property.IsExtensionData || JsonMembers.TypeInfoOf(property) is not { Kind: not JsonTypeInfoKind.None } info)
                continue;
            stored.Json.TryGetProperty(property.Name, out JsonElement before);
            updated.Json.TryGetProperty(property.Name, out JsonElement after);
            places.Add((new Node(before, info), new Node(after, info, value is null ? null : property.Get!(value))));
        }
        MergePlaces(places);
        // The application manages extension data, and may have removed a member from it. A new instance has none.
        if (value is not null && updated.ExtensionData?.Get?.Invoke(value) is not null)
            return;
        bool isEmpty = updated.Json.GetPropertyCount() == 0;
        foreach (JsonProperty member in stored.UnknownMembers.Where(member => !updated.Json.TryGetProperty(member.Name, out _)))
        {
            byte[] kept = [(byte)'"', .. JsonMarshal.GetRawUtf8PropertyName(member), .. "\":"u8, .. JsonMarshal.GetRawUtf8Value(member.Value)];
            // A newer build may have added a discriminator, which must stay the first member.
            if (!isEmpty && stored.DiscriminatorName is null && stored.Json.EnumerateObject().First().NameEquals(member.Name))
                _editor.Replace(start + 1, 0, [.. kept, (byte)',']);
            else
                _editor.Replace(start + text.Length - 1, 0, isEmpty ? kept : [(byte)',', .. kept]);
            isEmpty = false;
        }
    }

    private void MergeDictionary(JsonElement stored, JsonElement updated, JsonTypeInfo element, object?[] items)
    {
        Dictionary<string, JsonElement> entries = [];
        foreach (JsonProperty entry in stored.EnumerateObject())
            entries[entry.Name] = entry.Value;
        List<(Node, Node)> places = [];
        foreach ((int index, JsonProperty entry) in updated.EnumerateObject().Index())
        {
            entries.Remove(entry.Name, out JsonElement before);
            places.Add((new Node(before, element), new Node(entry.Value, element, items.ElementAtOrDefault(index))));
        }
        places.AddRange(entries.Values.Select(json => (new Node(json, element), new Node(default, element))));
        MergePlaces(places);
    }

    // Merges the members of an object, or the entries of a dictionary.
    private void MergePlaces(List<(Node Before, Node After)> places)
    {
        if (places.Count > 1)
            ThrowIfMoveIsAmbiguous(places);
        foreach ((Node before, Node after) in places)
        {
            if (before.Id is null || after.Id is null || before.Id == after.Id)
            {
                Merge(before, after);
                continue;
            }
            _removed.Add(before);
            _added.Add(after);
        }
    }

    // Two objects that were swapped look the same as two that were each changed into the other.
    private static void ThrowIfMoveIsAmbiguous(List<(Node Before, Node After)> places)
    {
        (Node Before, Node After, string? Old, string? New)[] changed =
        [
            .. from place in places
               let old = place.Before is { View: not null, Id: null } ? Canonical(place.Before.AsRead()) : null
               let now = place.After is { View: not null, Id: null } ? Canonical(place.After.Json) : null
               where old != now
               select (place.Before, place.After, old, now),
        ];
        ILookup<(Type, string?), Node> replacedBy =
            changed.ToLookup(static place => (place.After.Info.Type, place.New), static place => place.Before);
        foreach ((Node before, Node after, string? old, _) in changed.Where(static place => place.Old is not null))
        {
            if (replacedBy[(before.Info.Type, old)].Any(
                replaced => replaced.HasUnknownMembers || (before.HasUnknownMembers && (after.View ?? replaced.View) is not null)))
                throw CannotPlace(before.Info, "it may have moved to another member or key, and has no unique Id by which to tell");
        }
    }

    private void MergeList(List<Node> stored, List<Node> updated)
    {
        MergeCorresponding(stored, updated);
        // What is left was either changed, or removed while something else was added.
        if (stored.FirstOrDefault(before => before.HasUnknownMembers && updated.Any(before.MayBe)) is { } unclear)
            throw CannotPlace(unclear.Info, "its list has changed, and it has no unique Id by which to find it again");
        _removed.AddRange(stored);
        _added.AddRange(updated);
    }

    private void MergeMovedObjects()
    {
        List<Node> removed = [.. ObjectsIn(_removed, isOutermostOnly: true).Where(static node => node.HasUnknownMembers)];
        if (removed.Count > 0)
            MergeCorresponding(removed, [.. ObjectsIn(_added, isOutermostOnly: false)]);

        static IEnumerable<Node> ObjectsIn(List<Node> nodes, bool isOutermostOnly) => nodes
            .SelectMany(node => JsonObjectView.AllIn(node.Json, node.Info, isOutermostOnly))
            .Select(static view => new Node(view.Json, view.DeclaredInfo));
    }

    // Merges the nodes that correspond, and removes them from both lists.
    private void MergeCorresponding(List<Node> stored, List<Node> updated)
    {
        ILookup<(Type, string), Node> byContent = updated.ToLookup(static node => (node.Info.Type, Canonical(node.Json)));
        foreach (IGrouping<(Type, string), Node> equal in stored.GroupBy(static node => (node.Info.Type, Canonical(node.AsRead()))))
        {
            int count = byContent[equal.Key].Count();
            if (count > 0 && count < equal.Count() && equal.Any(static node => node.HasUnknownMembers)
                && !equal.All(node => JsonElement.DeepEquals(node.Json, equal.First().Json)))
                throw CannotPlace(equal.First().Info, "one of several equal elements was removed");
            MergePairs(equal, byContent[equal.Key]);
        }
        ILookup<(Type, string?), Node> byId = updated.Where(static node => !node.IsMerged).ToLookup(static node => (node.Info.Type, node.Id));
        stored.RemoveAll(static node => node.IsMerged);
        foreach (IGrouping<(Type, string? Id), Node> same in stored.GroupBy(static node => (node.Info.Type, node.Id)))
        {
            if (same.Key.Id is not null && same.Count() == 1 && byId[same.Key].Count() == 1)
                MergePairs(same, byId[same.Key]);
        }
        stored.RemoveAll(static node => node.IsMerged);
        updated.RemoveAll(static node => node.IsMerged);
    }

    private void MergePairs(IEnumerable<Node> stored, IEnumerable<Node> updated)
    {
        foreach ((Node before, Node after) in stored.Zip(updated))
        {
            before.IsMerged = after.IsMerged = true;
            Merge(before, after);
        }
    }

    /// <summary>A part of a value with its declared contract. In the new value, it may also have the object that was serialized.</summary>
    /// <remarks>A union writes nothing of its own, so its node is that of the case that it holds.</remarks>
    private sealed class Node(JsonElement json, JsonTypeInfo declaredInfo, object? value = null)
    {
        public JsonElement Json => json;

        public JsonTypeInfo Info { get; } = JsonMembers.CaseReadFrom(json, declaredInfo);

        public object? Value { get; } = JsonMembers.WithoutUnion(value, declaredInfo);

        public JsonObjectView? View => field ??= JsonObjectView.Of(json, Info);

        public bool IsMerged { get; set; }

        public string? Id => field ??= View?.Info.Properties.FirstOrDefault(IsId) is { } id && json.TryGetProperty(id.Name, out JsonElement found)
            && found.ValueKind != JsonValueKind.Null ? Canonical(found) : null;

        /// <summary>Whether it has members that neither its type nor extension data holds.</summary>
        public bool HasUnknownMembers => JsonObjectView.AllIn(json, Info).Any(static view => view.ExtensionData is null && view.UnknownMembers.Any());

        /// <summary>Whether the other node could be this one after a change.</summary>
        public bool MayBe(Node other) =>
            json.ValueKind == other.Json.ValueKind && View?.Info == other.View?.Info && (Id is null || other.Id is null || Id == other.Id);

        /// <summary>The JSON that an application writes if it reads this part and changes nothing.</summary>
        public JsonElement AsRead() => JsonMembers.TryRead(json, Info) is { } read ? JsonSerializer.SerializeToElement(read, Info) : json;

        private static bool IsId(JsonPropertyInfo property) => JsonMembers.ClrMemberNameOf(property).Equals("Id", StringComparison.OrdinalIgnoreCase);
    }
}
