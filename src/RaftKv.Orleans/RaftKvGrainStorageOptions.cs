using Orleans.Storage;

namespace Orleans.Configuration;

/// <summary>Options for one named grain storage provider.</summary>
public sealed class RaftKvGrainStorageOptions : RaftKvProviderOptions, IStorageProviderSerializerOptions
{
    /// <summary>The serializer for grain state.</summary>
    /// <value>Default: the silo's <see cref="IGrainStorageSerializer"/>, which writes JSON.</value>
    public IGrainStorageSerializer GrainStorageSerializer { get; set; } = null!;
}
