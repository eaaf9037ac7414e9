using System.IO.Compression;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace RaftKv.Objects;

/// <summary>
/// Describes the state and the commands of one build. An object's stored schema is the union of the schemas of all builds that have run it.
/// </summary>
internal sealed class ObjectSchema
{
    /// <summary>The name of the state's class, for messages.</summary>
    public string Name { get; set; } = "";

    public JsonShape State { get; set; } = new();

    /// <summary>The commands, as <see cref="JsonShape.Members"/>.</summary>
    public JsonShape Commands { get; set; } = new();

    /// <summary>In the stored schema, the number of builds that have extended it.</summary>
    public int Generation { get; set; }

    /// <exception cref="InvalidDataException">The bytes are not a schema.</exception>
    public static ObjectSchema Read(ReadOnlyMemory<byte> bytes)
    {
        try
        {
            using DeflateStream json = new(new MemoryStream(bytes.ToArray()), CompressionMode.Decompress);
            return (JsonSerializer.Deserialize(json, SchemaJsonContext.Default.ObjectSchema)
                ?? throw new JsonException("The schema is the JSON value null.")).ResolveRecursiveShapes();
        }
        catch (JsonException malformed)
        {
            throw new InvalidDataException($"A stored schema is malformed: {malformed.Message}");
        }
    }

    public byte[] Write()
    {
        using MemoryStream bytes = new();
        using (DeflateStream json = new(bytes, CompressionLevel.Optimal, leaveOpen: true))
            JsonSerializer.Serialize(json, this, SchemaJsonContext.Default.ObjectSchema);
        return bytes.ToArray();
    }

    public ObjectSchema ResolveRecursiveShapes()
    {
        State.ResolveRecursiveShapes([]);
        Commands.ResolveRecursiveShapes([]);
        return this;
    }

    /// <summary>Returns the path of a stored property of this schema's state that the other schema lacks, or null if there is none.</summary>
    public string? FindMemberUnknownTo(ObjectSchema other) => State.PairWith(other.State, Name)
        .Where(static pair => pair.Other is null && !pair.Own.IsComputed).Select(static pair => pair.Path).FirstOrDefault();

    /// <summary>Rejects a build that would read stored enum values as other members.</summary>
    /// <exception cref="InvalidDataException">An enum member's number differs from that in the stored schema.</exception>
    public void RequireSameEnumValues(ObjectSchema storedSchema)
    {
        foreach ((string path, JsonShape local, JsonShape? other) in State.PairWith(storedSchema.State, Name).Concat(
            Commands.PairWith(storedSchema.Commands, "")))
        {
            string[] renumberedEnumMembers =
            [
                .. from name in local.Names ?? []
                   let before = other?.Names?.GetValueOrDefault(name.Key)
                   where before is [not '"', ..] && name.Value is [not '"', ..] && before != name.Value
                   select $"{name.Key} = {before}",
            ];
            if (renumberedEnumMembers.Length > 0)
            {
                throw new InvalidDataException($"The enum of {path.TrimStart('.')} is numbered differently in this build, so stored values would "
                    + $"change their meaning. Restore the stored numbers ({string.Join(", ", renumberedEnumMembers)}) and give new "
                    + "members unused numbers.");
            }
        }
    }

    /// <summary>Returns the stored schema extended by this one; null if it already covers this one.</summary>
    public ObjectSchema? ExtendStoredSchema(ObjectSchema? storedSchema)
    {
        ObjectSchema merged = storedSchema is null ? new ObjectSchema { Name = Name } : Read(storedSchema.Write());
        merged.Generation++;
        // Uses | rather than ||, because both calls must run.
        return MergeShape(State, merged.State, merged.Generation) | MergeShape(Commands, merged.Commands, merged.Generation)
            ? merged.ResolveRecursiveShapes()
            : null;
    }

    private static bool MergeShape(JsonShape local, JsonShape merged, int generation)
    {
        bool isNew = merged.Since == 0;
        bool hasChanged = isNew || (merged.Omitted is null && local.Omitted is not null) || (merged.IsComputed && !local.IsComputed);
        if (isNew)
            (merged.Since, merged.Up, merged.Initial, merged.IsComputed) = (generation, local.Up, local.Initial, local.IsComputed);
        merged.Omitted ??= local.Omitted;
        merged.IsComputed &= local.IsComputed;
        if (merged.Up > 0)
            return hasChanged;
        foreach ((string name, string json) in local.Names ?? [])
            hasChanged |= (merged.Names ??= []).TryAdd(name, json);
        foreach ((string name, JsonShape member) in local.Members ?? [])
            hasChanged |= MergeShape(member, GetOrAdd(merged.Members ??= [], name), generation);
        foreach ((string name, JsonShape derivedShape) in local.Derived ?? [])
            hasChanged |= MergeShape(derivedShape, GetOrAdd(merged.Derived ??= [], name), generation);
        return (local.Items is not null && MergeShape(local.Items, merged.Items ??= new JsonShape(), generation)) || hasChanged;
    }

    private static JsonShape GetOrAdd(Dictionary<string, JsonShape> shapes, string name) =>
        shapes.GetValueOrDefault(name) ?? (shapes[name] = new JsonShape());
}

[JsonSourceGenerationOptions(DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault, MaxDepth = 256)]
[JsonSerializable(typeof(ObjectSchema))]
internal sealed partial class SchemaJsonContext : JsonSerializerContext;
